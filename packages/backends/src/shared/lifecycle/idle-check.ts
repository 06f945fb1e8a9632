import type { Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { IDLE_CHECK_MS } from "../limits.js";

/** Calls `onIdle` periodically for as long as a store receives no requests. */
export class IdleCheck {
  readonly #timer: Timer;
  #isUsed = true;

  constructor(onIdle: () => void) {
    this.#timer = nodeClock.every(IDLE_CHECK_MS, () => {
      if (!this.#isUsed) onIdle();
      this.#isUsed = false;
    });
  }

  /** Records a request. */
  used(): void {
    this.#isUsed = true;
  }

  end(): void {
    this.#timer.clear();
  }
}
