import { rethrowInvariant } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";

/**
 * Applies a client's backpressure to a long response. Owns the call's `onDrain` and `onCancel`.
 * Create it before the first wait, so that the call's end is not missed.
 */
export class Pace {
  #isOver: boolean;
  #wake: (() => void) | undefined;
  #giveUp: (() => void) | undefined;

  constructor(call: Pick<StreamCall, "cancelled" | "onCancel" | "onDrain">) {
    this.#isOver = call.cancelled;
    const wake = () => {
      const waiting = this.#wake;
      this.#wake = undefined;
      waiting?.();
    };
    call.onDrain = wake;
    // Also called when the server ends the call, for example because the member stops.
    call.onCancel = () => {
      this.#isOver = true;
      wake();
      this.#giveUp?.();
    };
  }

  /** True once the call has ended. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Settles as `work` does, or resolves when the call ends, since queued work is dropped then. */
  until(work: void | Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#giveUp = resolve;
      Promise.resolve(work).then(resolve, (error: unknown) => {
        // After the call has ended, a rejection would go unnoticed.
        if (this.#isOver) rethrowInvariant(error);
        reject(error);
      });
      if (this.#isOver) resolve();
    });
  }

  /** Resolves when the send buffer has drained, or the call has ended. */
  drained(): Promise<void> {
    if (this.#isOver) return Promise.resolve();
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
