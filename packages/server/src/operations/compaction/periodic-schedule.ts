import type { MainRevision } from "@kvorum/base";
import { goDuration } from "@kvorum/base";
import { compactionLimits } from "./limits.ts";
import type { CompactionSchedule } from "./schedule.ts";

/**
 * Keeps the revisions of the last `retentionMs`. Each check notes the current revision, so the
 * oldest note is the revision of `retentionMs` ago. Checks are a tenth of the compaction interval
 * apart. That interval is the retention or an hour, whichever is less.
 *
 * ```
 *  start    check  check  ...    check
 *    |--------|------|-----...----|----- time
 *  note 0   note 1            compact to note 0, which is dropped then
 *    <-------- retentionMs ------->
 * ```
 */
export class PeriodicSchedule implements CompactionSchedule {
  readonly checkEveryMs: number;
  readonly fields: Readonly<Record<string, string>>;
  readonly #intervalMs: number;
  readonly #notesMax: number;
  readonly #notes: MainRevision[];
  /** When the last compaction was done, or the schedule began. */
  #doneMs: number;
  /** The whole retention before the first compaction, then the interval. */
  #waitMs: number;
  #last: MainRevision = 0;

  constructor(options: {
    readonly auto: { readonly retentionMs: number };
    readonly nowMs: number;
    readonly revision: MainRevision;
  }) {
    const { retentionMs } = options.auto;
    this.#intervalMs = Math.min(retentionMs, compactionLimits.intervalMsMax);
    this.checkEveryMs = this.#intervalMs / compactionLimits.checksPerInterval;
    this.#notesMax = Math.floor(retentionMs / this.checkEveryMs) + 1;
    this.#notes = [options.revision];
    this.#doneMs = options.nowMs;
    this.#waitMs = retentionMs;
    this.fields = { "compact-period": goDuration(retentionMs) };
  }

  due(nowMs: number): MainRevision | undefined {
    const revision = this.#notes[0];
    // A timer may fire a little early, and that look must not wait for the next one.
    const isEarly = nowMs - this.#doneMs < this.#waitMs - this.checkEveryMs / 2;
    if (isEarly || revision === undefined || revision === this.#last) return undefined;
    // Like etcd, also when the compaction then fails: the next try is one look later.
    this.#waitMs = this.#intervalMs;
    return revision;
  }

  compacted(revision: MainRevision, nowMs: number): void {
    this.#last = revision;
    this.#doneMs = nowMs;
  }

  sample(currentRevision: MainRevision): void {
    this.#notes.push(currentRevision);
    if (this.#notes.length > this.#notesMax) this.#notes.shift();
  }
}
