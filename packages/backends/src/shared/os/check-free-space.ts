import { freeBytesAt } from "@kvorum/base/node";
import { BackendError } from "../../port/port.ts";

/**
 * Checks for free space before a defragmentation step. Filling the disk would fail the store, and
 * operators defragment precisely when space is short.
 * @throws BackendError "NO_SPACE" when it is known that fewer than `bytes` are free
 */
export async function checkFreeSpace(directory: string, bytes: number): Promise<void> {
  const freeBytes = await freeBytesAt(directory);
  if (freeBytes === undefined || freeBytes >= bytes) return;
  throw new BackendError(
    "NO_SPACE",
    `${directory}: a defragmentation needs space for a copy: ${bytes} bytes more, ` +
      `${freeBytes} are free; the store is unchanged`,
  );
}
