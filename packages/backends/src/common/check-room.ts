import { statfs } from "node:fs/promises";
import { BackendError } from "../port.js";

/**
 * Before a step of a defragmentation: a disk that it fills would end the store, and an operator asks
 * for one just when space is short.
 * @throws BackendError "NO_SPACE" when fewer than `bytes` are free
 */
export async function checkRoom(directory: string, bytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(directory);
  if (bavail * bsize >= bytes) return;
  throw new BackendError(
    "NO_SPACE",
    `${directory}: a defragmentation needs space for a copy: ${bytes} bytes more, ` +
      `${bavail * bsize} are free; the store goes on as it is`,
  );
}
