import { BackupError } from "../backup-error.ts";
import type { Reading } from "../format/readings.ts";
import { backupLimits } from "../limits.ts";
import type { Window } from "./catalog.ts";
import {
  type BaseInterval,
  clockStepText,
  type ScanOptions,
  stepAt,
  stepsIn,
  TimeScan,
} from "./clock-steps.ts";
import { timeText } from "./resolve-time.ts";

/**
 * Refuses a restore to a time that a wrong clock has made ambiguous.
 *
 * If the recorded times step back, the clock was wrong on one side of the step, but nothing tells
 * which. Either it had jumped ahead earlier, or it is now behind and jumps ahead later. In the
 * archive, such a jump looks like an idle gap that is at least as long as the step. So all times
 * are in doubt from the nearest such gap before the step to the nearest one after it.
 *
 *     ahead:   10:00 -gap-> 11:00 .. 11:05 -step-> 10:05
 *     behind:                        10:00 -step->  9:00 .. 9:05 -gap-> 10:05
 *
 * @param windows all have the same timeline
 * @returns a warning if times run backwards, but not around `timeMs`
 * @throws BackupError "UNRESTORABLE" that names the revisions to choose from
 */
export async function checkClock(
  options: Pick<ScanOptions, "archive" | "onProgress">,
  windows: readonly Window[],
  timeMs: number,
): Promise<string | undefined> {
  const isWithin = ({ base, next }: BaseInterval, marginMs: number) =>
    base.timeMs - marginMs <= timeMs && (next === undefined || timeMs <= next.timeMs + marginMs);
  const scan = async (depthNearby: "steps" | "all"): Promise<Reading[]> => {
    // The scan reads no segments of an interval that is more than `baseAgeMsMax` from the requested
    // time. If the clock jumps ahead by more than that, the writer takes a new base, so the times
    // in the bases' names show the jump.
    const depthOf = (interval: BaseInterval) => {
      if (isWithin(interval, backupLimits.gapSearchMs)) return depthNearby;
      return isWithin(interval, backupLimits.baseAgeMsMax) ? "steps" : "name";
    };
    const readings = await new TimeScan({ ...options, depthOf }).run(windows);
    // If the writer's clock is still ahead, the archive has no step back yet. The reader's current
    // time is then appended as a last reading, so that the step shows.
    const [last, nowMs] = [readings.at(-1), options.archive.wallMs()];
    const isAhead = last !== undefined && last.timeMs > nowMs + backupLimits.clockSkewMsMax;
    if (isAhead && timeMs <= nowMs) readings.push({ revision: last.revision, timeMs: nowMs });
    return readings;
  };
  if (stepsIn(await scan("steps")).length === 0) return undefined;
  const readings = await scan("all");
  const doubts = stepsIn(readings).map((at) => doubtAround(readings, at));
  const fitting = doubts.filter(({ fromMs, toMs }) => fromMs <= timeMs && timeMs <= toMs);
  const named = fitting[0] ?? doubts.at(-1);
  if (named === undefined) return undefined;
  const step = clockStepText(stepAt(windows[0]!.timeline, readings, named.at));
  if (fitting.length === 0) return `${step}; the result is by the clock at ${timeText(timeMs)}`;
  const current = readings.filter(
    (reading, i) => reading.timeMs <= timeMs && timeMs < (readings[i + 1]?.timeMs ?? timeMs + 1),
  );
  const revisions = [...new Set(current.map(({ revision }) => revision))].join(" or ");
  const choices = [
    ...(timeMs < readings[0]!.timeMs ? ["before the backup"] : []),
    ...(revisions === "" ? [] : [`revision ${revisions}`]),
  ].join(" or ");
  const first = Math.min(...fitting.map((doubt) => doubt.first.revision));
  const last = Math.max(...fitting.map((doubt) => doubt.last.revision));
  const message =
    `${step}, so ${timeText(timeMs)} is ambiguous: by the recorded times it was ${choices}, and ` +
    `if the clock was wrong at that moment, any of ${first} to ${last}; ` +
    "choose one with --to-revision";
  throw new BackupError("UNRESTORABLE", message);
}

/** Finds the range of readings and of times that the step back to `readings[at]` puts in doubt. */
function doubtAround(readings: readonly Reading[], at: number) {
  const timeAt = (i: number) => readings[i]!.timeMs;
  const stepMs = timeAt(at - 1) - timeAt(at);
  const { clockStepMsMin } = backupLimits;
  const gapMsMin = Math.max(stepMs - clockStepMsMin, clockStepMsMin);
  const endsGap = (i: number) => i > 0 && timeAt(i) - timeAt(i - 1) >= gapMsMin;
  const before = readings.findLastIndex((_, i) => i < at && endsGap(i));
  const after = readings.findIndex((_, i) => i > at && endsGap(i));
  // The clock's forward jump may be larger than the recorded step back, because idle time between
  // the step's two readings makes the step look smaller. The jump is assumed to be at most
  // `jumpMsMax`. The remainder of a longer gap counts as idle time, and is not in doubt.
  const jumpMsMax = 2 * stepMs + clockStepMsMin;
  const aheadFromMs =
    before < 0 ? timeAt(at) : Math.max(timeAt(before - 1), timeAt(before) - jumpMsMax);
  const behindToMs =
    after < 0 ? timeAt(at - 1) : Math.min(timeAt(after), timeAt(after - 1) + jumpMsMax);
  return {
    at,
    fromMs: Math.min(timeAt(at), aheadFromMs),
    toMs: Math.max(timeAt(at - 1), behindToMs),
    first: readings[before < 0 ? at - 1 : before - 1]!,
    last: readings[after < 0 ? at : after]!,
  };
}
