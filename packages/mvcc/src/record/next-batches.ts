import type { FastView, ScanRange } from "@kvorum/backends";
import { limits } from "../limits.ts";
import { BatchCursor } from "./batch-cursor.ts";

/**
 * Reads a few batches of revisions from one view, since some engines take longer to open a view
 * than to scan a batch. It closes the view before the batches are processed, because an engine
 * can't reuse what a view pins. Only a compaction changes committed records, so batches from
 * different views are still consistent.
 * @returns cursors at the last record of each batch; fewer than `limits.scanViewBatches` only at
 *   the
 *   end of the range
 */
export async function nextBatches(view: FastView, range: ScanRange): Promise<BatchCursor[]> {
  const cursors: BatchCursor[] = [];
  try {
    for await (const batch of view.scan("key", range)) {
      const cursor = new BatchCursor(batch);
      cursor.moveTo(cursor.count - 1);
      if (cursors.push(cursor) === limits.scanViewBatches) break;
    }
    return cursors;
  } finally {
    await view.close();
  }
}
