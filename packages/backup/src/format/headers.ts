/** The JSON headers of manifests and segments. Markers and parts have an empty one. */
import type { LogIndex, MainRevision } from "@kvorum/base";

/** The state right after the entry at `index`. */
export interface AppliedState {
  readonly index: LogIndex;
  readonly revision: MainRevision;
  readonly authRevision: number;
}

/**
 * A state that the writer had reached by `timeMs`. Replay checks that it reaches the same state.
 */
export interface Mark extends AppliedState {
  readonly timeMs: number;
}

/**
 * A run of revisions that share a time. It begins after the previous run, and ends with
 * `lastRevision`. The time is null if it is unknown.
 */
export type TimeRun = readonly [lastRevision: MainRevision, timeMs: number | null];

/**
 * A lower bound of a base's age: how long members have run since they saw the base at this index.
 */
export type BaseAge = readonly [index: LogIndex, ageMs: number];

/**
 * A reading of the target's clock, stored in a manifest or a segment. The writer takes it after it
 * has recorded that object's other timestamps, and before it uploads the object.
 */
export interface TargetClock {
  readonly timeMs: number;
  /**
   * The target's clock was ahead of the writer's by at least this much; negative if it was behind.
   */
  readonly skewMs: number;
}

/** What an entry's effect depends on, besides the entry and the state. Replay must use the same. */
export interface ApplyRules {
  /** The build of Kvorum: "1.2.3 (commit 1a2b3c4)". Builds of 0.1.0 wrote the version alone. */
  readonly release: string;
  readonly minLeaseTtlSeconds: number;
  readonly persistsLeaseCheckpoints: boolean;
}

/** The last entry that a timeline had at some time. */
export interface TimelineEnd {
  /** The timeline's last window. */
  readonly window: string;
  readonly index: LogIndex;
}

export interface Manifest {
  readonly mark: Mark;
  /** The fingerprint of the entry at `mark.index`; see `fingerprintOf`. */
  readonly fingerprint: string;
  readonly rules: ApplyRules;
  readonly parts: number;
  /** The total size of the parts' bodies. */
  readonly sizeBytes: number;
  /** Absent in archives of releases up to 0.3.0, and if the target doesn't report its time. */
  readonly targetClock?: TargetClock | undefined;
  /**
   * How long the store took to give its state. The mark's time is read afterwards, so it may be this
   * much later than that of the next writes. Absent up to 0.5.0.
   */
  readonly openMs?: number;
  /**
   * The state with which --restore-from-backup of 0.7.0 began this cluster. Only that release
   * writes it, since a restored cluster now continues the timeline.
   */
  readonly parent?: TimelineEnd | undefined;
}

export interface SegmentHeader {
  /** The fingerprint of the entry before the first, which chains the segments. */
  readonly previous: string;
  readonly last: LogIndex;
  /** The fingerprint of the entry at `last`. */
  readonly fingerprint: string;
  /** The size of the body after decompression. */
  readonly entriesBytes: number;
  /**
   * In ascending order, and never empty. A segment without a mark of its own repeats the previous
   * one.
   */
  readonly marks: readonly Mark[];
  /**
   * The times of the revisions after the previous segment's last mark, at least up to this
   * segment's last mark.
   */
  readonly times: readonly TimeRun[];
  /**
   * The index of the newest complete base. `replayBytes` is the cost of replay from there to
   * `last`.
   */
  readonly base: LogIndex;
  readonly replayBytes: number;
  /**
   * The log's times have not run backwards since this index, so a reader need not look for clock
   * steps there. Releases up to 0.2.0 neither write nor read it.
   */
  readonly steadyFrom?: LogIndex;
  /**
   * The bases' ages, for members that were not running when those were taken. Absent up to 0.3.0.
   */
  readonly ages?: readonly BaseAge[];
  /**
   * As `Manifest.targetClock`, except that `skewMs` is the larger, in magnitude, of the skew at the
   * upload and the skew measured before these entries were written. The writer's clock may have
   * been corrected in between.
   */
  readonly targetClock?: TargetClock | undefined;
}

export type Check = (value: unknown) => boolean;

export const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
/** The upper bound is the largest time that `Date` can hold. */
export const isTime: Check = (value) => isCount(value) && (value as number) <= 8.64e15;
export const isText: Check = (value) => typeof value === "string";
const isRun: Check = (run) =>
  Array.isArray(run) && isCount(run[0]) && (run[1] === null || isTime(run[1]));
export const isAge: Check = (age) => Array.isArray(age) && isCount(age[0]) && isCount(age[1]);
const isTargetClock: Check = (value) =>
  value === undefined || has<TargetClock>(value, { timeMs: isTime, skewMs: Number.isSafeInteger });
const isMark: Check = (value) =>
  has<Mark>(value, { index: isCount, revision: isCount, authRevision: isCount, timeMs: isTime });

function isTimelineEnd(value: unknown): value is TimelineEnd {
  return has<TimelineEnd>(value, { window: isText, index: isCount });
}

export function isManifest(value: unknown): value is Manifest {
  return has<Manifest>(value, {
    mark: isMark,
    fingerprint: isText,
    rules: (rules) =>
      has<ApplyRules>(rules, {
        release: isText,
        minLeaseTtlSeconds: isCount,
        persistsLeaseCheckpoints: (flag) => typeof flag === "boolean",
      }),
    parts: isCount,
    sizeBytes: isCount,
    openMs: (ms) => ms === undefined || isCount(ms),
    parent: (parent) => parent === undefined || isTimelineEnd(parent),
    targetClock: isTargetClock,
  });
}

export function isSegmentHeader(value: unknown): value is SegmentHeader {
  return has<SegmentHeader>(value, {
    previous: isText,
    last: isCount,
    fingerprint: isText,
    entriesBytes: isCount,
    marks: (marks) => Array.isArray(marks) && marks.length > 0 && marks.every(isMark),
    times: (times) => Array.isArray(times) && times.every(isRun),
    base: isCount,
    replayBytes: isCount,
    steadyFrom: (index) => index === undefined || isCount(index),
    ages: (ages) => ages === undefined || (Array.isArray(ages) && ages.every(isAge)),
    targetClock: isTargetClock,
  });
}

/** Checks the listed fields. Other fields are ignored, so that a later release can add some. */
export function has<Shape>(value: unknown, checks: Record<keyof Shape, Check>): boolean {
  if (typeof value !== "object" || value === null) return false;
  return Object.entries<Check>(checks).every(([name, check]) => check(Reflect.get(value, name)));
}
