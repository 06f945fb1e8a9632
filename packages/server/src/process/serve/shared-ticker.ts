import type { Clock, Timer } from "@kvorum/base";

/** Each tick visits all jobs. Rarer ones cause few wake-ups, and there may be one for each stream. */
const PERIOD_TICKS_MAX = 10;

interface Job {
  readonly periodMs: number;
  readonly callback: () => void;
  ticksLeft: number;
  dueMs: number;
}

/**
 * Coalesces periodic timers: jobs whose period is a few ticks run from one timer. Separate timers
 * drift apart, so each would wake an idle process, which costs more CPU time than most of the jobs.
 * Source: an idle member needs an eighth less CPU time than one beside it with separate timers.
 *
 * A job runs after its number of ticks, or sooner if the ticks are late and its period has passed.
 * So it is at most one tick later than with its own timer. It is never early, except for the first
 * run of a job that runs on every tick.
 */
export class SharedTicker {
  readonly #clock: Clock;
  readonly #tickMs: number;
  readonly #jobs = new Set<Job>();
  /** Set while there are jobs. */
  #timer: Timer | undefined;

  constructor(clock: Clock, tickMs: number) {
    this.#clock = clock;
    this.#tickMs = tickMs;
  }

  /** As `Clock.every`. */
  every(periodMs: number, callback: () => void): Timer {
    const ticks = periodMs / this.#tickMs;
    const isShared = Number.isInteger(ticks) && ticks >= 1 && ticks <= PERIOD_TICKS_MAX;
    if (!isShared) return this.#clock.every(periodMs, callback);
    // The current tick has partly passed, so it doesn't count.
    const ticksLeft = ticks === 1 ? 1 : ticks + 1;
    const job = { periodMs, callback, ticksLeft, dueMs: this.#clock.nowMs() + periodMs };
    this.#jobs.add(job);
    this.#timer ??= this.#clock.every(this.#tickMs, () => this.#tick());
    return { clear: () => this.#remove(job) };
  }

  #tick(): void {
    const nowMs = this.#clock.nowMs();
    // A callback may add and remove jobs.
    for (const job of [...this.#jobs]) {
      if (!this.#jobs.has(job) || (--job.ticksLeft > 0 && nowMs < job.dueMs)) continue;
      job.ticksLeft = job.periodMs / this.#tickMs;
      job.dueMs = nowMs + job.periodMs;
      job.callback();
    }
  }

  #remove(job: Job): void {
    this.#jobs.delete(job);
    if (this.#jobs.size > 0) return;
    this.#timer?.clear();
    this.#timer = undefined;
  }
}
