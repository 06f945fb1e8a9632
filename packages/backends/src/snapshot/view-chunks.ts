import { assert, REPAIR_MEMBER } from "@kvorum/base";
import type { ExpectedRecords, PackedRecords } from "../port/packed-formats.ts";
import { BackendError, type Bucket } from "../port/port.ts";
import { verifiedScan } from "../shared/digest/verified-scan.ts";
import { BatchMemory } from "../shared/scan/batch-memory.ts";
import { PackedBatch } from "../shared/scan/packed-batch.ts";
import type { ChunksRequest, ServedScan, ServedView } from "../shared/scan/serve-scans.ts";
import { buildPages } from "./boltfile/build-pages.ts";
import { ChunkMemory } from "./boltfile/chunk-memory.ts";
import { writePieces } from "./filestream/write-pieces.ts";
import { allowsSealed } from "./recordstream/codings.ts";
import { writeBlocks } from "./recordstream/write-blocks.ts";

/**
 * Encodes a view in one of the three snapshot formats, inside its scan thread. The batches then stay
 * in that thread, and so in its CPU's cache.
 */
export function chunksOf(from: ServedView, request: ChunksRequest): ServedScan {
  const memory = new ChunkMemory();
  return {
    view: request.view,
    parts: partsOf(from, request, memory),
    giveBack(spare) {
      for (const chunk of spare) memory.give(Buffer.from(chunk));
    },
  };
}

function partsOf(
  from: ServedView,
  request: ChunksRequest,
  memory: ChunkMemory,
): ServedScan["parts"] {
  if (request.kind === "files") {
    assert(from.files !== undefined, "files are asked of engines that have a form for them");
    return writePieces(from.files(), memory);
  }
  const wantsSealed = request.kind === "blocks" && allowsSealed(request.coding);
  const counted = {
    scan(bucket: Bucket) {
      if (bucket !== "key") return batchesOf(from, bucket, new BatchMemory());
      const sealed = wantsSealed ? new BatchMemory() : undefined;
      return countedScan(batchesOf(from, bucket, new BatchMemory(sealed)), request.expected ?? []);
    },
  };
  const errorOf = (what: string) => new BackendError("CORRUPT", what, { remedy: REPAIR_MEMBER });
  const source = { scan: verifiedScan(counted, errorOf) };
  if (request.kind === "pages") {
    return buildPages(source, { pageSize: request.pageSize, memory }, request.rootPage);
  }
  return writeBlocks(source, memory, request.coding);
}

async function* batchesOf(
  from: ServedView,
  bucket: Bucket,
  memory: BatchMemory,
): AsyncGenerator<PackedBatch> {
  const batches = from.scan(bucket, {}, memory);
  try {
    for (let step = await batches.next(); !step.done; step = await batches.next()) {
      const records = step.value;
      const recycle = (): void => {
        memory.give([records.bytes.buffer as ArrayBuffer]);
        if (records.sealed) memory.sealed?.give([records.sealed.bytes.buffer as ArrayBuffer]);
      };
      yield new PackedBatch({ ...records, recycle });
    }
  } finally {
    await batches.return?.();
  }
}

/**
 * Passes on the batches of a full scan, and fails before the end if records are missing. So output
 * built from an incomplete scan never looks complete.
 * @throws (while iterating) BackendError "CORRUPT"
 */
async function* countedScan(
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
  throw new BackendError("CORRUPT", `the engine has lost ${lost} of its records`, {
    remedy: REPAIR_MEMBER,
  });
}

function countBelow({ count, bytes, bounds }: PackedRecords, end: Uint8Array): number {
  let low = 0;
  for (let high = count; low < high;) {
    const middle = (low + high) >>> 1;
    const key = bytes.subarray(bounds[3 * middle], bounds[3 * middle + 1]);
    if (Buffer.compare(key, end) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
