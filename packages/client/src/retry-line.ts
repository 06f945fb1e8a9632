import type { Clock, Timer } from "@kvorum/base";
import { TIMER_MS_MAX } from "@kvorum/base/node";
import { limits } from "./limits.js";
import { listenForAbort, stopListening } from "./listen-for-abort.js";

/**
 * Bounds how many calls of a client are sent again per second. While the cluster has no leader each
 * waiting call is refused at once, and a few hundred that poll keep the event loop busy. Calls beyond
 * the bound wait in line; those that pass find out for all when the cluster is back.
 */
export class RetryLine {
  readonly #clock: Clock;
  /** Each lets its call go on and removes itself. */
  readonly #waiting = new Set<() => void>();
  #periodEndMs = 0;
  #placesLeft = 0;
  /** Runs while calls wait. */
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when it is the call's turn, at `untilMs`, or when `signal` fires. */
  async pass(untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    const leftMs = untilMs - this.#clock.nowMs();
    if (leftMs <= 0 || signal?.aborted || (this.#waiting.size === 0 && this.#takePlace())) return;
    await new Promise<void>((resolve) => {
      const goOn = (): void => {
        timer.clear();
        stopListening(signal, goOn);
        this.#waiting.delete(goOn);
        if (this.#waiting.size === 0) this.#timer?.clear();
        resolve();
      };
      const timer = this.#clock.after(Math.min(Math.ceil(leftMs), TIMER_MS_MAX), goOn);
      listenForAbort(signal, goOn);
      if (this.#waiting.add(goOn).size > 1) return;
      this.#timer = this.#clock.every(limits.retryWaitMsMax, () => this.#beginPeriod());
    });
  }

  /** All go on: a repeated call was answered, or the client is closed. */
  release(): void {
    for (const goOn of this.#waiting) goOn();
  }

  #takePlace(): boolean {
    if (this.#clock.nowMs() >= this.#periodEndMs) this.#beginPeriod();
    return this.#placesLeft-- > 0;
  }

  #beginPeriod(): void {
    this.#periodEndMs = this.#clock.nowMs() + limits.retryWaitMsMax;
    this.#placesLeft = limits.retriesPerWaitMax;
    for (const goOn of this.#waiting) {
      if (this.#placesLeft-- <= 0) break;
      goOn();
    }
  }
}
