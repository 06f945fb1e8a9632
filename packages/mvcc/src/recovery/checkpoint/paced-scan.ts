import { type Clock, Pacer } from "@kvorum/base";
import type { RecordStore } from "../../buffer/record-store.js";
import { BatchCursor } from "../../record/batch-cursor.js";
import { checkedView } from "../../record/checked-view.js";
import { encodeRevisionKey } from "../../record/revision-key.js";
import { limits } from "./limits.js";

export interface PacedScanOptions {
  readonly records: RecordStore;
  readonly clock: Clock;
  /** The first and the last main revision to read; the engine has committed them. */
  readonly from: number;
  readonly upTo: number;
  /** The ratio of pause to reading time. Called before each pause. */
  readonly pauseFactor: () => number;
  /** True ends the scan early. */
  readonly isStopped: () => boolean;
}

/**
 * A throttled background scan of the committed records of bucket "key". A batch is valid until the
 * next is requested: fresh memory for a whole store would keep the collector busy.
 *
 * Each view serves a few batches and is closed before the pause, since an engine can't reuse what a
 * view pins, and its own checks wait for scans. So a compaction may delete records in between.
 * Under a CPU limit the scan also sleeps briefly between batches, and at least as long between
 * views.
 * @throws (while iterating) BackendError "CORRUPT" naming the file; MvccError "LOST"
 */
export async function* pacedScan(options: PacedScanOptions): AsyncGenerator<BatchCursor, void> {
  const { clock, pauseFactor, isStopped } = options;
  for (let start = encodeRevisionKey(options.from, 0); !isStopped(); ) {
    const startMs = clock.nowMs();
    const pacer = new Pacer("background_scan", clock);
    let sleptMs = 0;
    const next = yield* scanSome(options, start, async () => {
      const sleepMs = pauseFactor() > 0 ? pacer.cpuSleepMs(limits.batchWorkMs) : 0;
      sleptMs += sleepMs;
      if (sleepMs > 0) await pacer.sleep(sleepMs);
      return sleptMs < limits.pauseMsMax;
    });
    if (next === undefined) return;
    start = next;
    let leftMs = Math.max(sleptMs, (clock.nowMs() - startMs - sleptMs) * pauseFactor());
    for (; leftMs > 0 && !isStopped(); leftMs -= limits.pauseMsMax) {
      await pacer.sleep(Math.min(leftMs, limits.pauseMsMax));
    }
  }
}

/**
 * @param betweenBatches answers whether this view may serve another
 * @returns where to go on; undefined at the end
 */
async function* scanSome(
  { records, upTo, isStopped }: PacedScanOptions,
  start: Buffer,
  betweenBatches: () => Promise<boolean>,
): AsyncGenerator<BatchCursor, Buffer | undefined> {
  let batches = 0;
  const view = await checkedView(records.sizes, () => records.engineView(), upTo + 1);
  try {
    for await (const batch of view.scan("key", { start, end: encodeRevisionKey(upTo + 1, 0) })) {
      const cursor = new BatchCursor(batch);
      yield cursor;
      cursor.moveTo(cursor.count - 1);
      const next = encodeRevisionKey(cursor.main, cursor.sub + 1);
      cursor.recycle();
      if (isStopped() || ++batches === limits.viewBatches) return next;
      if (!(await betweenBatches())) return next;
    }
    return undefined;
  } finally {
    await view.close();
  }
}
