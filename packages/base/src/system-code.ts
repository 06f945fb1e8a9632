import { constants } from "node:os";
import { isError } from "./message-of.ts";

/**
 * The name of a failed system call's error, such as "ENOSPC"; undefined for any other error. Node
 * has no name for some, as for a user's quota (EDQUOT) and a stale file of NFS (ESTALE).
 */
export function systemCode(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  const { code, errno = 0 } = error as NodeJS.ErrnoException;
  if (typeof code !== "string") return undefined;
  if (/^E[A-Z]/.test(code)) return code;
  return Object.entries(constants.errno).find(([, number]) => number === -errno)?.[0];
}
