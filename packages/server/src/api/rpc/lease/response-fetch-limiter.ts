import { type Clock, Semaphore } from "@kvorum/base";
import type { SendBufferState, UnaryCall } from "@kvorum/grpc";
import { serverLimits } from "../../../shared/limits.js";
import { failWith } from "../call/guard.js";
import { sendBufferOf } from "../response/read-admission.js";

/** Fetches a reply and queues it. A rejection fails the call. */
type Answer = () => Promise<void>;

/**
 * Limits how many long replies each connection fetches at once, for example from the leader. Such a
 * reply enters the send buffer only later, so the buffer's backpressure misses those in flight.
 * `WorkQueue` doesn't fit here: work that waits for a leader would take the slots of all reads.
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
   * Runs `answer` once the connection has a free slot and buffer space. Owns the call's `onCancel`.
   */
  run(call: UnaryCall, answer: Answer): void {
    const sendBuffer = sendBufferOf(call);
    if (sendBuffer === undefined) {
      void answerOrFail(call, answer);
      return;
    }
    const semaphore =
      this.#semaphores.get(sendBuffer) ??
      new Semaphore("lease_replies", serverLimits.fetchedResponsesMax, this.#clock);
    this.#semaphores.set(sendBuffer, semaphore);
    // A connection whose buffer is full must not hold a slot that the others need.
    const answerIfFree = async (): Promise<boolean> => {
      if (sendBuffer.isShort) return false;
      await answerOrFail(call, answer);
      return true;
    };
    const begin = async (): Promise<void> => {
      while (!call.cancelled && !(await this.#ofAll.run(answerIfFree, call))) {
        if (sendBuffer.isShort) await new Promise<void>((resolve) => sendBuffer.whenFree(resolve));
      }
      semaphore.release();
    };
    if (semaphore.tryAcquire()) void begin();
    else call.onCancel = semaphore.enqueue(() => void begin());
  }
}

function answerOrFail(call: UnaryCall, answer: Answer): Promise<void> {
  return answer().catch((error: unknown) => failWith(call, error));
}
