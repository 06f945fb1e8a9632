import type { Clock } from "../clock.ts";
import { goDuration } from "./go-duration.ts";

/** Told how far some work has come. The total may be an estimate, and is 0 while unknown. */
export type OnProgress = (done: number, total: number) => void;

/** For the unit "bytes": "done-bytes", "total-bytes" and "time-left". */
export type ProgressFields = Readonly<Record<string, number | string>>;

export const progressLimits = {
  /** The time before the first line, and between two. Shorter work logs nothing. */
  intervalMs: 10_000,
} as const;

/**
 * Turns frequent reports of progress into a log line every ten seconds. The time left assumes the
 * mean rate since the first report, or since the count last went back.
 */
export function progressLines(
  clock: Pick<Clock, "nowMs">,
  unit: string,
  log: (fields: ProgressFields) => void,
): OnProgress {
  const { intervalMs } = progressLimits;
  let first = { atMs: 0, done: 0 };
  let previous = Number.POSITIVE_INFINITY;
  let dueMs = 0;
  return (done, total) => {
    const nowMs = clock.nowMs();
    if (done < previous) [first, dueMs] = [{ atMs: nowMs, done }, nowMs + intervalMs];
    previous = done;
    if (nowMs < dueMs) return;
    dueMs = nowMs + intervalMs;
    const isKnown = done > first.done && done <= total;
    const leftMs = ((total - done) * (nowMs - first.atMs)) / (done - first.done);
    log({
      [`done-${unit}`]: done,
      [`total-${unit}`]: Math.max(done, total),
      "time-left": timeLeftText(isKnown ? leftMs : undefined),
    });
  };
}

/** "1m30s", rounded up to a second; "?" while unknown. */
export function timeLeftText(leftMs: number | undefined): string {
  return leftMs === undefined ? "?" : goDuration(Math.ceil(leftMs / 1000) * 1000);
}
