import { REPLACE_MEMBER } from "@kvorum/base";
import type { ExpectedRecords, PackedRecords } from "../packed-formats.js";
import { BackendError } from "../port.js";
import type { PackedBatch } from "./packed-batch.js";

/**
 * Passes on the batches of a full scan, and fails before the end if records are missing. So output
 * built from an incomplete scan never looks complete.
 * @throws (while iterating) BackendError "CORRUPT"
 */
export async function* countedScan(
  batches: AsyncIterable<PackedBatch>,
  expected: readonly ExpectedRecords[],
): AsyncGenerator<PackedBatch, void> {
  const parts = expected.map(({ end, countMin }) => ({ end, lacking: countMin }));
  for await (const batch of batches) {
    let before = 0;
    for (const part of parts) {
      const below = countBelow(batch.packed, part.end);
      part.lacking -= below - before;
      before = below;
    }
    yield batch;
  }
  const lost = parts.reduce((sum, { lacking }) => sum + Math.max(0, lacking), 0);
  if (lost === 0) return;
  throw new BackendError(
    "CORRUPT",
    `the engine has lost ${lost} of its records; ${REPLACE_MEMBER}`,
  );
}

function countBelow({ count, bytes, bounds }: PackedRecords, end: Uint8Array): number {
  let low = 0;
  for (let high = count; low < high; ) {
    const middle = (low + high) >>> 1;
    const key = bytes.subarray(bounds[3 * middle], bounds[3 * middle + 1]);
    if (Buffer.compare(key, end) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
