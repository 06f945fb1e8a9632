import { rethrowInvariant } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";

/**
 * Keeps a long answer at the pace of its client. Owns the call's `onDrain` and `onCancel`; make it
 * before anything is waited for, so that no end of the call is missed.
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
    // Also told when the call was ended for another reason, such as the member's stop.
    call.onCancel = () => {
      this.#isOver = true;
      wake();
      this.#giveUp?.();
    };
  }

  /** Nobody takes the answer any more. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Settles as `work` does, or resolves when the answer is over: queued work is dropped then. */
  until(work: void | Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#giveUp = resolve;
      Promise.resolve(work).then(resolve, (error: unknown) => {
        // After the end nobody hears of a rejection.
        if (this.#isOver) rethrowInvariant(error);
        reject(error);
      });
      if (this.#isOver) resolve();
    });
  }

  /** Resolves when the client has taken what was sent, or the answer is over. */
  drained(): Promise<void> {
    if (this.#isOver) return Promise.resolve();
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}
