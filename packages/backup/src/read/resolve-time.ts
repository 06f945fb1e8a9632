import type { Archive } from "../archive.ts";
import { asBackupError, BackupError } from "../backup-error.ts";
import type { TargetClock } from "../format/headers.ts";
import type { BaseId } from "../format/names.ts";
import type { Window } from "./catalog.ts";
import { missingSegment, readLog } from "./read-objects.ts";
import type { Goal } from "./replay.ts";

/**
 * Finds the state that the cluster had at `timeMs`. It reads the segments from `base` on, until it
 * meets a later revision. A binary search would not do, because a clock may have stepped back.
 * @throws BackupError if the archive ends before that time, or can't tell which state it was
 */
export async function resolveTime(
  archive: Archive,
  { window, base }: { readonly window: Window; readonly base: BaseId },
  { timeMs, dating }: { readonly timeMs: number; readonly dating: Dating },
): Promise<Goal> {
  let { revision, index } = base;
  let knownMs = dating.ofBase(base);
  let undatedTo = 0;
  let isCovered = false;
  let end = base.index;
  try {
    for await (const { header } of readLog(archive, window.name, base.index)) {
      end = header.last;
      let laterFrom = Number.POSITIVE_INFINITY;
      for (const [last, recordedMs] of header.times) {
        if (last <= revision) continue;
        const runMs = recordedMs === null ? null : dating.of(recordedMs, header.targetClock);
        if (runMs !== null && runMs > timeMs) {
          laterFrom = Math.max(revision, undatedTo) + 1;
          break;
        }
        if (runMs === null) undatedTo = last;
        else [revision, knownMs] = [last, runMs];
      }
      for (const mark of header.marks) {
        const markMs = dating.of(mark.timeMs, header.targetClock);
        isCovered ||= markMs >= timeMs;
        if (markMs > timeMs || mark.revision >= laterFrom || mark.index <= index) continue;
        [revision, index, knownMs] = [Math.max(revision, mark.revision), mark.index, markMs];
      }
      if (laterFrom === Number.POSITIVE_INFINITY) continue;
      isCovered = true;
      break;
    }
  } catch (error) {
    throw withRestorable(asBackupError(error), revision);
  }
  // If the log has no later time, a later base can show that the cluster was idle. That holds only
  // if the log reaches that base.
  const later = window.bases.find(
    (other) => other.index >= base.index && dating.ofBase(other) >= timeMs,
  );
  if (!isCovered && later !== undefined) {
    if (end < later.index) throw withRestorable(missingSegment(window.name, end), revision);
    isCovered = true;
  }
  if (undatedTo > revision) {
    const message =
      `revisions ${revision + 1} to ${undatedTo} have no known time, so any of ${revision} to ` +
      `${undatedTo} may have been current at ${timeText(timeMs)}; choose one with --to-revision`;
    throw new BackupError("UNRESTORABLE", message);
  }
  if (isCovered) return { revision, index };
  const message =
    `the backup has nothing between ${timeText(knownMs)} and ${timeText(timeMs)}: the cluster was ` +
    "idle then, or its writes were not archived";
  throw withRestorable(new BackupError("UNRESTORABLE", message), revision);
}

/** Converts the archive's recorded times to those of one clock: the leader's or the target's. */
export interface Dating {
  of(timeMs: number, targetClock: TargetClock | undefined): number;
  ofBase(base: BaseId): number;
}

/**
 * Adds to an error what can still be restored.
 * @param revision the last restorable revision before the problem; undefined if there is none
 */
export function withRestorable(error: BackupError, revision: number | undefined): BackupError {
  const { code, message, object } = error;
  const rest =
    revision === undefined
      ? "nothing before it can be restored"
      : `the last restorable revision before that is ${revision} (--to-revision ${revision})`;
  const options = { object, restorableRevision: revision, cause: error };
  return new BackupError(code, `${message}; ${rest}`, options);
}

/** RFC 3339 in UTC, with milliseconds, so that it can be given to --to-time as it is. */
export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
