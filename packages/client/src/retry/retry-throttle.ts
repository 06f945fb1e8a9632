import type { Clock, Timer } from "@kvorum/base";
import { TIMER_MS_MAX } from "@kvorum/base/node";
import { limits } from "../limits.ts";
import { listenForAbort, stopListening } from "../transport/listen-for-abort.ts";

/**
 * Throttles a client's retries. Without a leader every call is refused at once, and a few hundred
 * polling calls would saturate the event loop. Calls above the rate wait in a queue. Those with the
 * most time left go first: they can wait for a response, and so detect for all that the cluster is
 * back.
 */
export class RetryThrottle {
  readonly #clock: Clock;
  /** Maps each waiting call's wake-up function, which also dequeues it, to its deadline. */
  readonly #waiting = new Map<() => void, number>();
  /** When the next call may pass. */
  #nextMs = Number.NEGATIVE_INFINITY;
  /** Runs while calls wait. */
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when it is the call's turn, at `untilMs`, or when `signal` fires. */
  async pass(untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    const leftMs = untilMs - this.#clock.nowMs();
    if (leftMs <= 0 || signal?.aborted || (this.#waiting.size === 0 && this.#takeToken())) return;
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
      if (this.#waiting.set(goOn, untilMs).size > 1) return;
      this.#timer = this.#clock.every(limits.retryGapMs, () => this.#passSome());
    });
  }

  /** Releases all waiting calls: the cluster responds again, or the client is closed. */
  open(): void {
    if (this.#waiting.size > 0) for (const goOn of this.#waiting.keys()) goOn();
  }

  #takeToken(): boolean {
    const nowMs = this.#clock.nowMs();
    if (this.#nextMs > nowMs) return false;
    const { retryGapMs, retriesAtOnceMax } = limits;
    this.#nextMs = Math.max(this.#nextMs, nowMs - (retriesAtOnceMax - 1) * retryGapMs) + retryGapMs;
    return true;
  }

  #passSome(): void {
    while (this.#waiting.size > 0 && this.#takeToken()) {
      let next: (() => void) | undefined;
      let latestMs = Number.NEGATIVE_INFINITY;
      this.#waiting.forEach((untilMs, goOn) => {
        if (untilMs > latestMs) [next, latestMs] = [goOn, untilMs];
      });
      next!();
    }
  }
}
