import type { Clock } from "@kvorum/base";

const CHECK_INTERVAL_MS = 10_000;
/** A process that works for less than this share of the time rests; ticks and heartbeats take a third. */
const REST_SHARE = 0.02;

/** The checks in a row at which it releases: the first, and one when an engine's threads have ended. */
const RELEASING_CHECKS = [1, 3];

export interface RestOptions {
  readonly clock: Clock;
  /** Processor time of the process so far. */
  readonly workedMs: () => number;
  /** Gives back what is held for the next requests. */
  readonly release: () => void;
}

/**
 * Calls `release` twice after each time of work: what a load leaves in caches and garbage stays else
 * until the next one, since V8 collects nothing while nothing is allocated.
 */
export function releaseAtRest({ clock, workedMs, release }: RestOptions): void {
  let lastMs = workedMs();
  let restingChecks = 0;
  clock.every(CHECK_INTERVAL_MS, () => {
    const now = workedMs();
    const isAtRest = now - lastMs < CHECK_INTERVAL_MS * REST_SHARE;
    lastMs = now;
    restingChecks = isAtRest ? restingChecks + 1 : 0;
    if (RELEASING_CHECKS.includes(restingChecks)) release();
  });
}
