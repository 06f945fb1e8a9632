import type { MainRevision } from "@kvorum/base";

/** Decides when automatic compactions run and up to which revision. It has no timer. */
export interface CompactionSchedule {
  /** Pause between two looks. */
  readonly checkEveryMs: number;
  /** What the log lines say beside the revision. */
  readonly fields: Readonly<Record<string, string | number>>;
  /** The revision to compact to now, or undefined; a promise if that takes a while to find. */
  due(
    nowMs: number,
    currentRevision: MainRevision,
  ): MainRevision | Promise<MainRevision | undefined> | undefined;
  /** The compaction to `revision` was done. */
  compacted(revision: MainRevision, nowMs: number): void;
  /** Called at the end of each check, leader or not. */
  sample(currentRevision: MainRevision): void;
}
