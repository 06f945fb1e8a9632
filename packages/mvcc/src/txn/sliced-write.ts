import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import type { WriteTransaction } from "./write-transaction.ts";

/** The work of one request, which can be interrupted between any two steps. */
export interface SteppedWrite<Response> {
  /**
   * Works for about `units`; see `limits.rangeFetchUnits`.
   * @returns true when the response is ready
   */
  step(units: number): boolean;
  response(): Response;
}

/**
 * A write that may take several turns of the event loop. Until `end`, every other user of the store
 * sees the state before it:
 *
 * - Its changes carry the next revision, and reads see none above `currentRevision`. Only `end`
 *   moves that, extends the sum of the records and tells the watchers.
 * - The cache of newest records has no revisions, so reads bypass it.
 * - The write buffer seals no commit, so flushes, views, hashes and snapshots wait for `end`. After
 *   a crash the engine has nothing of the write.
 *
 * The exception is the lessor's lists of keys, whose readers must wait for `Store.writeEnded`.
 *
 * No other write or compaction request may begin before `end`. A write can't be undone, so its
 * owner must end it, or fail the store.
 */
export class SlicedWrite<Response> {
  readonly #state: StoreState;
  readonly #transaction: WriteTransaction;
  readonly #work: SteppedWrite<Response>;
  #isWorkDone = false;

  constructor(state: StoreState, transaction: WriteTransaction, work: SteppedWrite<Response>) {
    this.#state = state;
    this.#transaction = transaction;
    this.#work = work;
  }

  /**
   * Works for one time slice. A short write needs only one step, and never reads the clock.
   * @returns true when `end` has little left to do
   * @throws ApiError the request is refused, and has changed nothing
   */
  runSlice(): boolean {
    if (this.#step()) return true;
    const { clock } = this.#state;
    const endMs = clock.nowMs() + limits.writeSliceMs;
    for (let steps = 1; steps < limits.writeSliceSteps && clock.nowMs() < endMs; steps++) {
      if (this.#step()) return true;
    }
    this.#transaction.pause();
    return false;
  }

  /** Does the remaining work at once, and makes the write visible. @throws as `runSlice` */
  end(): Response {
    while (!this.#step());
    this.#transaction.end();
    return this.#work.response();
  }

  #step(): boolean {
    this.#isWorkDone ||= this.#work.step(limits.writeStepUnits);
    return this.#isWorkDone && this.#transaction.prepareEnd();
  }
}
