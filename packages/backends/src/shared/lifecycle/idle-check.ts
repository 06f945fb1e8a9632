import type { Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { IDLE_CHECK_MS } from "../limits.ts";

/** Calls `onIdle` periodically for as long as a store receives no requests. */
export class IdleCheck {
  readonly #onIdle: () => void;
  #timer: Timer;
  #isUsed = true;

  /** @param firstPeriodMs doubles with each check, up to `IDLE_CHECK_MS` */
  constructor(onIdle: () => void, firstPeriodMs = IDLE_CHECK_MS) {
    this.#onIdle = onIdle;
    this.#timer = this.#checkEvery(firstPeriodMs);
  }

  /** Records a request. */
  used(): void {
    this.#isUsed = true;
  }

  end(): void {
    this.#timer.clear();
  }

  #checkEvery(periodMs: number): Timer {
    return nodeClock.every(periodMs, () => {
      if (periodMs < IDLE_CHECK_MS) {
        this.#timer.clear();
        this.#timer = this.#checkEvery(Math.min(2 * periodMs, IDLE_CHECK_MS));
      }
      if (!this.#isUsed) this.#onIdle();
      this.#isUsed = false;
    });
  }
}
