import type { CompactionRequest } from "@kvorum/backends/define";
import type { Database } from "./database.js";
import { countedSizeOf } from "./size.js";

/** With less of it unused the store is written anew only for somebody who asks. */
const UNUSED_SHARE_MIN = 1 / 8;

/**
 * Gives unused space back, in two steps. In the first each deletion meets its value, which costs no
 * more than one of RocksDB's own compactions. Only then is it known how much is in use: the estimate
 * before takes small values that were deleted for large ones. The second writes all values anew.
 * @throws BackendError "NO_SPACE" when the disk has no room for the second; the library's errors
 */
export async function compact(
  database: Database,
  { isAsked, checkRoom }: CompactionRequest,
): Promise<void> {
  const families = Object.values(database);
  for (const family of families) await family.compact({ bottommost: false });
  const { sizeBytes, sizeInUseBytes } = countedSizeOf(database);
  if (!isAsked && sizeBytes - sizeInUseBytes < UNUSED_SHARE_MIN * sizeBytes) return;
  await checkRoom(sizeInUseBytes);
  for (const family of families) await family.compact({ bottommost: true });
}
