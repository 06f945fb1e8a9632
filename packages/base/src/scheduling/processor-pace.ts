import type { Clock } from "../clock.js";

/** Target fraction of the CPU quota. Leaves headroom, since Linux enforces it per 100 ms. */
const QUOTA_FRACTION_MAX = 0.65;

/** The fraction of the quota that a job gets even if requests could use all of it. */
const JOB_FRACTION_MIN = 0.15;

/** The longest sleep, and the cap on the debt. A job notices a stop only after its sleep. */
const SLEEP_MS_MAX = 200;

/**
 * Throttles one background job so that it doesn't exhaust the process's CPU quota.
 *
 * Linux stops all threads of a container that has used its quota, until the next period. So a job
 * at full speed delays requests for most of each period, however short its steps are. Instead, the
 * job sleeps until the whole process, including requests and other threads, is back under target.
 */
export class ProcessorPace {
  readonly #clock: Pick<Clock, "nowMs" | "processorUse">;
  #seen: { readonly atMs: number; readonly usedMs: number } | undefined;
  /** How long the process would have to idle to get back under its target. */
  #owedMs = 0;

  constructor(clock: Pick<Clock, "nowMs" | "processorUse">) {
    this.#clock = clock;
  }

  /**
   * How long to sleep before the next step; always 0 without a CPU limit.
   * @param workMs the last step's estimated CPU time in all threads; it only caps the sleep
   */
  restMs(workMs: number): number {
    const use = this.#clock.processorUse?.();
    const before = this.#seen;
    const atMs = this.#clock.nowMs();
    this.#seen = use && { atMs, usedMs: use.usedMs };
    if (use === undefined || before === undefined) return 0;
    const dueMs = (use.usedMs - before.usedMs) / (QUOTA_FRACTION_MAX * use.coresMax);
    this.#owedMs = Math.max(0, Math.min(SLEEP_MS_MAX, this.#owedMs + dueMs - (atMs - before.atMs)));
    return Math.min(this.#owedMs, workMs / (JOB_FRACTION_MIN * use.coresMax));
  }
}
