import { BackendError, type CompactionRequest } from "@kvorum/backends/define";
import type { Database } from "./database.ts";
import { countedSizeOf } from "./size.ts";

/** With a smaller unused fraction, a store on a nearly full disk is rewritten only on request. */
const UNUSED_SHARE_MIN = 1 / 8;

/**
 * Reclaims unused space by rewriting all values. The disk space this needs is taken from RocksDB's
 * own count, because the estimate of `sizeOf` mistakes deleted small values for large ones. If
 * there is too little by that count, a plain compaction runs first: it merges each deletion with
 * its value, which completes the count.
 *
 * Rejected: always running the plain compaction. Under load it made each round a third longer, and
 * the store larger.
 * @throws BackendError "NO_SPACE" when the disk has too little free space; the library's errors
 */
export async function compact(
  database: Database,
  { isAsked, checkRoom }: CompactionRequest,
): Promise<void> {
  const families = Object.values(database);
  try {
    await checkRoom(countedSizeOf(database).sizeInUseBytes);
  } catch (error) {
    if (!(error instanceof BackendError) || error.code !== "NO_SPACE") throw error;
    for (const family of families) await family.compact({ bottommost: false });
    const { sizeBytes, sizeInUseBytes } = countedSizeOf(database);
    if (!isAsked && sizeBytes - sizeInUseBytes < UNUSED_SHARE_MIN * sizeBytes) return;
    await checkRoom(sizeInUseBytes);
  }
  for (const family of families) await family.compact({ bottommost: true });
}
