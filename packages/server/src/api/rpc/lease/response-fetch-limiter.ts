import { type Clock, Semaphore } from "@kvorum/base";
import type { SendBufferState, UnaryCall } from "@kvorum/grpc";
import { serverLimits } from "../../../shared/limits.ts";
import { failWith } from "../call/guard.ts";
import { sendBufferOf } from "../response/read-admission.ts";

/** Fetches a response and queues it. A rejection fails the call. */
type Respond = () => Promise<void>;

/**
 * Limits how many long responses each connection fetches at once, for example from the leader. Such
 * a response enters the send buffer only later, so the buffer's backpressure misses those in
 * flight. `WorkQueue` doesn't fit here: work that waits for a leader would take the slots of all
 * reads.
 */
export class ResponseFetchLimiter {
  readonly #clock: Clock;
  /** Each queue is bounded by the connection's open streams. */
  readonly #semaphores = new WeakMap<SendBufferState, Semaphore>();
  readonly #ofAll: Semaphore;

  /** @param responsesMax how many all connections together fetch at once */
  constructor(clock: Clock, responsesMax: number) {
    this.#clock = clock;
    this.#ofAll = new Semaphore("lease_replies", responsesMax, clock);
  }

  /**
   * Runs `respond` once the connection has a free slot and buffer space. Owns the call's
   * `onCancel`.
   */
  run(call: UnaryCall, respond: Respond): void {
    const sendBuffer = sendBufferOf(call);
    if (sendBuffer === undefined) {
      void respondOrFail(call, respond);
      return;
    }
    const semaphore =
      this.#semaphores.get(sendBuffer) ??
      new Semaphore("lease_replies", serverLimits.fetchedResponsesMax, this.#clock);
    this.#semaphores.set(sendBuffer, semaphore);
    // A connection whose buffer is full must not hold a slot that the others need.
    const respondIfFree = async (): Promise<boolean> => {
      if (sendBuffer.isShort) return false;
      await respondOrFail(call, respond);
      return true;
    };
    const begin = async (): Promise<void> => {
      while (!call.cancelled && !(await this.#ofAll.run(respondIfFree, call))) {
        if (sendBuffer.isShort) await new Promise<void>((resolve) => sendBuffer.whenFree(resolve));
      }
      semaphore.release();
    };
    if (semaphore.tryAcquire()) void begin();
    else call.onCancel = semaphore.enqueue(() => void begin());
  }
}

function respondOrFail(call: UnaryCall, respond: Respond): Promise<void> {
  return respond().catch((error: unknown) => failWith(call, error));
}
