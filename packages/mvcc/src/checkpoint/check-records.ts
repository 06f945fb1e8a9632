import type { Clock } from "@kvorum/base";
import { BatchCursor } from "../batch-cursor.js";
import type { RecordStore } from "../record-store.js";
import { encodeRevisionKey } from "../revision-key.js";
import { pause } from "../turn.js";
import { limits, pauseAfter } from "./limits.js";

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
  let from: Buffer | undefined = encodeRevisionKey(0, 0);
  while (from !== undefined && !options.isStopped()) from = await checkSome(options, from);
}

/**
 * With one view, and not for long, as an engine can't reuse what a view pins. Each batch goes back at
 * once: fresh memory for a whole store would have the collector mark the index hundreds of times.
 * @returns where to go on; undefined at the end
 */
async function checkSome(options: RecordCheckOptions, start: Buffer): Promise<Buffer | undefined> {
  const { records, clock, upTo, isStopped } = options;
  let workStartMs = clock.nowMs();
  const endMs = workStartMs + limits.checkViewMs;
  const view = await records.engineView();
  try {
    for await (const batch of view.scan("key", { start, end: encodeRevisionKey(upTo + 1, 0) })) {
      const cursor = new BatchCursor(batch);
      cursor.moveTo(cursor.count - 1);
      const next = encodeRevisionKey(cursor.main, cursor.sub + 1);
      cursor.recycle();
      const pauseMs = pauseAfter(clock.nowMs() - workStartMs, limits.pauseFactor);
      await pause(clock, Math.max(limits.checkPauseMsMin, pauseMs));
      workStartMs = clock.nowMs();
      if (isStopped() || workStartMs >= endMs) return next;
    }
    return undefined;
  } finally {
    await view.close();
  }
}
