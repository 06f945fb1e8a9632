import type { Clock } from "./clock.js";

/** Of the limit. The rest is for bursts, since Linux judges each period of 100 ms by itself. */
const SHARE_MAX = 0.65;

/** What a job gets of the limit even if requests could use all of it. */
const JOB_SHARE_MIN = 0.15;

/** The longest rest, and the most that is owed. A job that is told to stop notices it afterwards. */
const REST_MS_MAX = 200;

/**
 * Keeps one background job from using up the process's CPU limit.
 *
 * Linux stops all threads of a container that has used its quota, until the next period. So a job
 * at full speed holds requests up for most of each period, however short its steps are. Here the job
 * rests until the whole process, requests and other threads included, is back within its share.
 */
export class ProcessorPace {
  readonly #clock: Pick<Clock, "nowMs" | "processorUse">;
  #seen: { readonly atMs: number; readonly usedMs: number } | undefined;
  /** How long the process would have to do nothing to be within its share. */
  #owedMs = 0;

  constructor(clock: Pick<Clock, "nowMs" | "processorUse">) {
    this.#clock = clock;
  }

  /**
   * How long to rest before the next step; always 0 without a limit.
   * @param workMs about the processor time of the last step, in all threads; it only bounds the rest
   */
  restMs(workMs: number): number {
    const use = this.#clock.processorUse?.();
    const before = this.#seen;
    const atMs = this.#clock.nowMs();
    this.#seen = use && { atMs, usedMs: use.usedMs };
    if (use === undefined || before === undefined) return 0;
    const dueMs = (use.usedMs - before.usedMs) / (SHARE_MAX * use.coresMax);
    this.#owedMs = Math.max(0, Math.min(REST_MS_MAX, this.#owedMs + dueMs - (atMs - before.atMs)));
    return Math.min(this.#owedMs, workMs / (JOB_SHARE_MIN * use.coresMax));
  }
}
