import type { LogIndex } from "@kvorum/base";
import type { BaseId } from "../format/names.js";
import { backupLimits } from "../limits.js";

export interface Ages {
  readonly retentionMs: number;
  readonly wallMs: number;
  /** A lower bound of a base's age, by the member's monotonic clock. */
  observedAgeMs(index: LogIndex): number;
}

export interface Expiry {
  /** The bases that are older than the retention. */
  readonly expired: ReadonlySet<BaseId>;
  /** Set if the wall clock alone would remove more, and won't be confirmed soon. */
  readonly hold: { readonly base: BaseId; readonly remainingMs: number } | undefined;
}

/**
 * Decides which bases are older than the retention. The wall clock can only veto, since a clock that
 * is ahead looks like a long pause. One of two other accounts must prove the age:
 *
 * - the member has run for that long since it saw the base;
 * - the later bases span that long, even without two of them. No step from one to the next counts
 *   for more than the interval of bases, and the count ends where their times run backwards. This
 *   is for a member that is new or seldom runs, and it tolerates two jumps of a clock.
 *
 * @param bases all of a timeline, oldest first
 */
export function judgeExpiry(bases: readonly BaseId[], ages: Ages): Expiry {
  const { retentionMs, wallMs } = ages;
  const intervalMs = baseIntervalMs(retentionMs);
  const expired = new Set<BaseId>();
  let hold: Expiry["hold"];
  let spanMs = -backupLimits.clockJumpsTolerated * intervalMs;
  let nextMs = wallMs;
  for (const base of bases.toReversed()) {
    const stepMs = nextMs - base.timeMs;
    if (stepMs < -backupLimits.clockStepMsMin) nextMs = Number.NEGATIVE_INFINITY;
    else [spanMs, nextMs] = [spanMs + Math.min(stepMs, intervalMs), base.timeMs];
    const wallAgeMs = wallMs - base.timeMs;
    // A time in the future is not believable, so it doesn't veto.
    if (wallAgeMs >= 0 && wallAgeMs < retentionMs) continue;
    const remainingMs = retentionMs - ages.observedAgeMs(base.index);
    if (remainingMs <= 0 || spanMs >= retentionMs) expired.add(base);
    else if (wallAgeMs > 0 && expired.size === 0 && base !== bases[0]) {
      if (remainingMs > retentionIntervalMs(retentionMs)) hold ??= { base, remainingMs };
    }
  }
  return { expired, hold };
}

/** A base is due after this time, if anything was written. */
export function baseIntervalMs(retentionMs: number): number {
  return Math.min(backupLimits.baseAgeMsMax, retentionMs / 2);
}

export function retentionIntervalMs(retentionMs: number): number {
  return Math.min(backupLimits.retentionIntervalMsMax, retentionMs / 4);
}
