import type { LogIndex } from "@kvorum/base";
import type { BaseId } from "../format/names.js";
import { backupLimits } from "../limits.js";

export interface Ages {
  readonly retentionMs: number;
  readonly wallMs: number;
  /** A lower bound of a base's age, by the members' monotonic clocks. */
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
 * is ahead looks like a long pause, and the target's clock may be the same one. So a base's age is
 * the time for which members have run since they saw it.
 *
 * @param bases all of a timeline, oldest first
 */
export function judgeExpiry(bases: readonly BaseId[], ages: Ages): Expiry {
  const { retentionMs, wallMs } = ages;
  const expired = new Set<BaseId>();
  let hold: Expiry["hold"];
  for (const base of bases.toReversed()) {
    const wallAgeMs = wallMs - base.timeMs;
    // A time in the future is not believable, so it doesn't veto.
    if (wallAgeMs >= 0 && wallAgeMs < retentionMs) continue;
    const remainingMs = retentionMs - ages.observedAgeMs(base.index);
    if (remainingMs <= 0) expired.add(base);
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
