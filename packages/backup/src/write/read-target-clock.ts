import type { Clock } from "@kvorum/base";
import type { Archive } from "../archive.js";
import type { TargetClock } from "../format/headers.js";

/** S3 tells the time in whole seconds. */
const RESOLUTION_MS = 1_000;

/**
 * Compares this member's clock with the target's. The target reads its clock at some moment of the
 * call, so only what lies outside the call counts: a slow target doesn't pass for a slow clock.
 * @returns undefined if the target doesn't tell the time
 */
export async function readTargetClock(
  archive: Archive,
  clock: Clock,
): Promise<TargetClock | undefined> {
  const startMs = clock.nowMs();
  const timeMs = await archive.readClock();
  if (timeMs === undefined) return undefined;
  const leastMs = timeMs - clock.wallMs();
  const mostMs = leastMs + (clock.nowMs() - startMs) + RESOLUTION_MS;
  return { timeMs, skewMs: Math.round(Math.max(leastMs, Math.min(mostMs, 0))) };
}
