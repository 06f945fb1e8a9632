import type { LogIndex, MainRevision } from "@kvorum/base";
import { backupLimits } from "../limits.ts";
import type { SegmentHeader } from "./headers.ts";

/** A reading of the writer's clock at a revision. A `Mark` and a `BaseId` are readings too. */
export interface Reading {
  readonly revision: MainRevision;
  readonly timeMs: number;
  /** Set for marks and bases, and absent for the time of a revision. */
  readonly index?: LogIndex;
}

/**
 * Lists a segment's known revision times and its marks, in the order of their revisions.
 * @param previous the last reading before this segment. Readings that the segment repeats up to
 *   there are left out.
 */
export function readingsOf(
  {
    first,
    header,
  }: { readonly first: number; readonly header: Pick<SegmentHeader, "marks" | "times"> },
  previous?: Reading,
): Reading[] {
  const from = previous?.revision ?? 0;
  const times = header.times.flatMap(([revision, timeMs]) =>
    timeMs === null || revision <= from ? [] : [{ revision, timeMs }],
  );
  const marks = header.marks.filter(({ index, revision }) => index >= first && revision >= from);
  return [...times, ...marks].sort((a, b) => a.revision - b.revision);
}

export function runsBackwards(from: Reading, to: Reading): boolean {
  return from.timeMs - to.timeMs > backupLimits.clockStepMsMin;
}
