import type { MemberId } from "@kvorum/base";

export interface ScrubSchedule {
  readonly intervalMs: number;
  readonly id: MemberId;
  /** All members, this one included. */
  readonly members: readonly MemberId[];
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: number;
}

/**
 * A member that has missed a scrub runs it soon after startup. The member with the lowest id waits
 * this long, the next one twice as long, and so on.
 */
const CATCH_UP_STEP_MS = 120_000;

/** The shortest gap between two scrubs, as a fraction of the interval. */
const GAP_FRACTION_MIN = 0.1;

/**
 * The delay of the first scrub after a start.
 *
 * Each member has a slot in every interval of the wall clock, so a restart postpones nothing. The
 * slots are evenly spaced in the order of the members' ids. The wall clock is used only to compute
 * a delay, which then runs on the monotonic clock. So a wrong wall clock can spoil the spacing, but
 * can't stop the scrubs.
 * @param lastSuccessMs on the wall clock; undefined if no scrub has passed yet
 */
export function firstScrubDelayMs(
  schedule: ScrubSchedule,
  lastSuccessMs: number | undefined,
): number {
  const { intervalMs, wallMs } = schedule;
  const slotDelayMs = slotDelayMsOf(schedule);
  const previousSlotMs = wallMs + slotDelayMs - intervalMs;
  const isCurrent =
    lastSuccessMs !== undefined && lastSuccessMs >= previousSlotMs && lastSuccessMs <= wallMs;
  if (isCurrent) return slotDelayMs;
  return Math.min(slotDelayMs, (rankOf(schedule) + 1) * CATCH_UP_STEP_MS);
}

/** The delay from the end of one scrub to the next. */
export function nextScrubDelayMs(schedule: ScrubSchedule): number {
  const { intervalMs } = schedule;
  const delayMs = slotDelayMsOf(schedule);
  return delayMs < GAP_FRACTION_MIN * intervalMs ? delayMs + intervalMs : delayMs;
}

/** The time until this member's next slot. It is above 0, and at most one interval. */
function slotDelayMsOf(schedule: ScrubSchedule): number {
  const { intervalMs, members, wallMs, id } = schedule;
  // The lowest id shifts all slots, so that clusters on shared disks don't all scrub at midnight.
  // biome-ignore lint/complexity/useMathMinMax: these are bigints
  const lowest = members.reduce((min, each) => (each < min ? each : min), id);
  const shift = Number(lowest % 1_000n) / 1_000;
  const phaseMs = (shift + rankOf(schedule) / Math.max(1, members.length)) * intervalMs;
  return intervalMs - ((((wallMs - phaseMs) % intervalMs) + intervalMs) % intervalMs);
}

function rankOf({ id, members }: ScrubSchedule): number {
  return members.filter((each) => each < id).length;
}
