import type { Clock } from "../clock.ts";
import { type JobName, throttledMs } from "./meters.ts";

/** Target fraction of the CPU quota. Leaves headroom, since Linux enforces it per 100 ms. */
const QUOTA_FRACTION_MAX = 0.65;

/** The fraction of the quota that a job gets even if requests could use all of it. */
const JOB_FRACTION_MIN = 0.15;

/** The longest sleep for the CPU limit, and the cap on the debt. */
const CPU_SLEEP_MS_MAX = 200;

/**
 * Paces one background job that works in steps and sleeps between them. Most jobs need only `pace`;
 * one with its own policy combines `cpuSleepMs` and `sleep`.
 *
 * Linux stops all threads of a container that has used its CPU quota, until the next period. So a
 * job at full speed delays requests for most of each period, however short its steps are. Instead,
 * the job sleeps until the whole process, including requests and other threads, is under target.
 */
export class Pacer {
  readonly #job: JobName;
  readonly #clock: Pick<Clock, "nowMs" | "after" | "cpuUse">;
  #seen: { readonly atMs: number; readonly usedMs: number } | undefined;
  /** How long the process would have to idle to get back under its target. */
  #owedMs = 0;
  #wake: (() => void) | undefined;

  constructor(job: JobName, clock: Pick<Clock, "nowMs" | "after" | "cpuUse">) {
    this.#job = job;
    this.#clock = clock;
  }

  /** Sleeps for `sleepMsAfter`. */
  pace(workMs: number, ratio: number): Promise<void> {
    return this.sleep(this.sleepMsAfter(workMs, ratio));
  }

  /**
   * The sleep after a step of `workMs`: `ratio` times as long, or longer to keep the CPU limit.
   * @param ratio below 1 the job is urgent, and obeys the limit that much less; at 0, not at all
   */
  sleepMsAfter(workMs: number, ratio: number): number {
    return Math.max(workMs * ratio, this.cpuSleepMs(workMs * Math.min(1, ratio)));
  }

  /**
   * How long to sleep for the CPU limit; always 0 without one.
   * @param workMs the last step's estimated CPU time in all threads; it only caps the sleep
   */
  cpuSleepMs(workMs: number): number {
    const use = this.#clock.cpuUse?.();
    const before = this.#seen;
    const atMs = this.#clock.nowMs();
    this.#seen = use && { atMs, usedMs: use.usedMs };
    if (use === undefined || before === undefined) return 0;
    const dueMs = (use.usedMs - before.usedMs) / (QUOTA_FRACTION_MAX * use.coresMax);
    const owedMs = this.#owedMs + dueMs - (atMs - before.atMs);
    this.#owedMs = Math.max(0, Math.min(CPU_SLEEP_MS_MAX, owedMs));
    return Math.min(this.#owedMs, workMs / (JOB_FRACTION_MIN * use.coresMax));
  }

  /** One sleep at a time. It counts as the job's throttled time. */
  sleep(durationMs: number): Promise<void> {
    const startMs = this.#clock.nowMs();
    return new Promise((resolve) => {
      const end = (): void => {
        this.#wake = undefined;
        throttledMs[this.#job] += Math.min(durationMs, this.#clock.nowMs() - startMs);
        resolve();
      };
      const timer = this.#clock.after(durationMs, end);
      this.#wake = () => {
        timer.clear();
        end();
      };
    });
  }

  /** Ends the current sleep early. */
  wake(): void {
    this.#wake?.();
  }
}
