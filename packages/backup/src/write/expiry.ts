import type { LogIndex } from "@kvorum/base";
import type { BaseId } from "../format/names.ts";
import { backupLimits } from "../limits.ts";

export interface Ages {
  readonly retentionMs: number;
  readonly wallMs: number;
  /** A lower bound of a base's age, by the members' monotonic clocks. */
  observedAgeMs(index: LogIndex): number;
}

export interface Expiry {
  /** The bases that are older than the retention. */
  readonly expired: ReadonlySet<BaseId>;
  /**
   * Set if a base has expired by the wall clock, but is kept for a good while yet because members
   * have not run long enough. It is used for a warning.
   */
  readonly hold: { readonly base: BaseId; readonly remainingMs: number } | undefined;
}

/**
 * Decides which bases are older than the retention. A base's age is the time for which members have
 * run since they saw it. The wall clock can keep a base longer, but can't expire it: a clock that
 * is ahead looks just like a long pause, and the target's clock may be wrong in the same way.
 *
 * @param bases all of a timeline, oldest first
 */
export function judgeExpiry(bases: readonly BaseId[], ages: Ages): Expiry {
  const { retentionMs, wallMs } = ages;
  const expired = new Set<BaseId>();
  let hold: Expiry["hold"];
  for (const base of bases.toReversed()) {
    const wallAgeMs = wallMs - base.timeMs;
    // The wall clock keeps a recent base, unless the base's time lies in the future and so is
    // wrong.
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
