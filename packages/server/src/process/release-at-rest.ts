import type { Clock } from "@kvorum/base";

const CHECK_INTERVAL_MS = 10_000;
/** A process that works for less than this share of the time rests; its ticks take a third of that. */
const REST_SHARE = 0.02;
/**
 * So does one below this share that has served hardly more than health checks between two checks.
 * Source: to keep in touch over TLS took each of three members 2 to 3 % of a processor.
 */
const UNASKED_SHARE = 0.1;
const UNASKED_REQUESTS_MAX = 100;

/** The checks in a row at which it releases: the first, and one when an engine's threads have ended. */
const RELEASING_CHECKS = [1, 3];

export interface RestOptions {
  readonly clock: Clock;
  /** Processor time of the process so far. */
  readonly workedMs: () => number;
  /** Reads and writes so far. */
  readonly served: () => number;
  /** Gives back what is held for the next requests. */
  readonly release: () => void;
}

/**
 * Calls `release` twice after each time of work: what a load leaves in caches and garbage stays else
 * until the next one, since V8 collects nothing while nothing is allocated.
 */
export function releaseAtRest({ clock, workedMs, served, release }: RestOptions): void {
  let lastMs = workedMs();
  let lastServed = served();
  let restingChecks = 0;
  clock.every(CHECK_INTERVAL_MS, () => {
    const [nowMs, nowServed] = [workedMs(), served()];
    const share = nowServed - lastServed > UNASKED_REQUESTS_MAX ? REST_SHARE : UNASKED_SHARE;
    const isAtRest = nowMs - lastMs < CHECK_INTERVAL_MS * share;
    [lastMs, lastServed] = [nowMs, nowServed];
    restingChecks = isAtRest ? restingChecks + 1 : 0;
    if (RELEASING_CHECKS.includes(restingChecks)) release();
  });
}
