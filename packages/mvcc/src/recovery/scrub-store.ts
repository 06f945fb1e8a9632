import { bytesToLatin1, type Clock, Pacer } from "@kvorum/base";
import type { RecordStore } from "../buffer/record-store.ts";
import { checkStore, SMALL_BUCKETS } from "../check/digest-check.ts";
import { checkedView } from "../check/size-check.ts";
import { lossError } from "../error.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import { encodeRevisionKey, revisionKeyMain, revisionKeySub } from "../record/revision-key.ts";
import { limits } from "./checkpoint/limits.ts";

export interface ScanPace {
  readonly clock: Clock;
  /** The ratio of pause to reading time. Called before each pause. */
  readonly pauseFactor: () => number;
  /** True ends the scan early, without an error. */
  readonly isStopped: () => boolean;
}

export interface PacedScanOptions extends ScanPace {
  readonly records: RecordStore;
  /** The first and the last main revision to read; the engine has committed them. */
  readonly from: number;
  readonly upTo: number;
  /** Also fails if the engine still has a record that a compaction has deleted. */
  readonly findsLostDeletions?: boolean;
}

/**
 * Checks all of a store that is in use. That may take hours, so no view stays open for long: the
 * small buckets are compared with the digest, and the revisions with their sizes. Stop it before
 * the store is closed.
 * @throws MvccError "LOST"; BackendError of the scan
 */
export async function scrubStore(records: RecordStore, pace: ScanPace): Promise<void> {
  const upTo = records.sizes.lastPutMain;
  // Opening this view also commits all revisions so far.
  const view = await records.view();
  await checkStore(view, { buckets: SMALL_BUCKETS }).finally(() => view.close());
  for await (const _ of pacedScan({ ...pace, records, from: 0, upTo, findsLostDeletions: true }));
}

/**
 * A throttled background scan of the committed records of bucket "key", through `checkedView`. A
 * batch is valid until the next is requested: fresh memory for a whole store would keep the
 * collector busy.
 *
 * Each view serves a few batches and is closed before the pause, since an engine can't reuse what a
 * view pins, and its own checks wait for scans. So a compaction may delete records in between.
 * Under a CPU limit the scan also sleeps briefly between batches, and at least as long between
 * views.
 * @throws (while iterating) BackendError "CORRUPT" naming the file; MvccError "LOST"
 */
export async function* pacedScan(options: PacedScanOptions): AsyncGenerator<BatchCursor, void> {
  const { clock, pauseFactor, isStopped } = options;
  for (let start = encodeRevisionKey(options.from, 0); !isStopped();) {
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
 * @param betweenBatches returns whether this view may serve another
 * @returns where to go on; undefined at the end
 */
async function* scanSome(
  { records, upTo, isStopped, findsLostDeletions }: PacedScanOptions,
  start: Buffer,
  betweenBatches: () => Promise<boolean>,
): AsyncGenerator<BatchCursor, Buffer | undefined> {
  let batches = 0;
  const view = await checkedView(records.sizes, () => records.engineView(), {
    endMain: upTo + 1,
    onUncounted: findsLostDeletions ? (keys) => requireDeleted(records, keys) : undefined,
  });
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

/** A compaction may have deleted these records since the view was taken, so a new view decides. */
async function requireDeleted(records: RecordStore, keys: readonly Buffer[]): Promise<void> {
  const deleted = new Set(keys.map(bytesToLatin1));
  const range = { start: keys[0]!, end: Buffer.concat([keys.at(-1)!, Buffer.of(0)]) };
  const view = await records.view();
  try {
    for await (const batch of view.scan("key", range)) {
      const key = batch.keys.find((each) => deleted.has(bytesToLatin1(each)));
      if (key === undefined) continue;
      const what = `revision ${revisionKeyMain(key)}.${revisionKeySub(key)} should not be there`;
      throw lossError(`the engine has lost a deletion in bucket "key": ${what}`);
    }
  } finally {
    await view.close();
  }
}
