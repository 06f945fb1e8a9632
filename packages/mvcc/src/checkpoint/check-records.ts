import type { Clock } from "@kvorum/base";
import { BatchCursor } from "../batch-cursor.js";
import type { RecordStore } from "../record-store.js";
import { encodeRevisionKey } from "../revision-key.js";
import { pause } from "../turn.js";
import { limits } from "./limits.js";

export interface RecordCheckOptions {
  readonly records: RecordStore;
  readonly clock: Clock;
  /** The last revision to look at. */
  readonly upTo: number;
  readonly isStopped: () => boolean;
}

/**
 * Reads what a start from a checkpoint has not read, at a gentle pace, so that the engine finds what
 * is damaged though nobody asks for it.
 * @throws BackendError "CORRUPT" naming the file
 */
export async function checkRecords(options: RecordCheckOptions): Promise<void> {
  const { clock, isStopped } = options;
  for (let from = encodeRevisionKey(0, 0); !isStopped(); ) {
    const startMs = clock.nowMs();
    const next = await checkSome(options, from);
    if (next === undefined) return;
    from = next;
    let leftMs = (clock.nowMs() - startMs) * limits.pauseFactor;
    for (; leftMs > 0 && !isStopped(); leftMs -= limits.pauseMsMax) {
      await pause(clock, Math.min(leftMs, limits.pauseMsMax));
    }
  }
}

/**
 * With one view and no pause: an engine can't reuse what a view pins, and its own checks wait for
 * scans. Each batch goes back at once, as fresh memory for a whole store keeps the collector busy.
 * @returns where to go on; undefined at the end
 */
async function checkSome(options: RecordCheckOptions, start: Buffer): Promise<Buffer | undefined> {
  const { records, upTo, isStopped } = options;
  let batches = 0;
  const view = await records.engineView();
  try {
    for await (const batch of view.scan("key", { start, end: encodeRevisionKey(upTo + 1, 0) })) {
      const cursor = new BatchCursor(batch);
      cursor.moveTo(cursor.count - 1);
      const next = encodeRevisionKey(cursor.main, cursor.sub + 1);
      cursor.recycle();
      if (isStopped() || ++batches === limits.checkBatches) return next;
    }
    return undefined;
  } finally {
    await view.close();
  }
}
