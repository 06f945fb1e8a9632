import type { Clock } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import type { TargetClock } from "../format/headers.ts";

/** S3 tells the time in whole seconds. */
const RESOLUTION_MS = 1_000;

/**
 * Compares this member's clock with the target's. The target reads its clock at an unknown moment
 * of the call, so the skew is known only within a range. The value nearest to zero is returned, so
 * that a slow response isn't taken for a wrong clock.
 * @returns undefined if the target doesn't report its time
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
