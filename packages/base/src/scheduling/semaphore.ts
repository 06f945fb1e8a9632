import type { Clock } from "../clock.ts";
import { QueueMeter, type QueueName } from "./meters.ts";

/** A caller that waits. It is `cancelled` once it no longer wants the result. */
export interface Waiter {
  readonly cancelled: boolean;
}

/** A waiter that is cancelled once `signal` aborts. Without a signal it never is. */
export function waiterOf(signal: AbortSignal | undefined): Waiter {
  return {
    get cancelled() {
      return signal?.aborted === true;
    },
  };
}

/** A node of the doubly linked queue, so that a waiter can leave from the middle. */
interface Waiting {
  readonly waiter: Waiter | undefined;
  readonly settle: (hasSlot: boolean) => void;
  older: Waiting | undefined;
  newer: Waiting | undefined;
  isQueued: boolean;
}

/**
 * A counting semaphore. Waiters are served in FIFO order, normally. Once one is found cancelled,
 * every second slot goes to the newest until the queue is empty (adaptive LIFO). The oldest is then
 * about to time out, so clients that retry would otherwise never get a response in time.
 */
export class Semaphore {
  /** If changed, held slots stay held, and new ones fill at the next release. */
  slots: number;
  readonly #meter: QueueMeter;
  #held = 0;
  #oldest: Waiting | undefined;
  #newest: Waiting | undefined;
  #queueLength = 0;
  #isOverloaded = false;
  #wasNewest = false;

  constructor(name: QueueName, slots: number, clock: Pick<Clock, "nowMs">) {
    this.slots = slots;
    this.#meter = new QueueMeter(name, clock);
  }

  get free(): number {
    return this.slots - this.#held;
  }

  get queueLength(): number {
    return this.#queueLength;
  }

  /** Takes a slot if one is free and nobody waits. */
  tryAcquire(): boolean {
    if (this.free <= 0 || this.#queueLength > 0) return false;
    this.#held++;
    return true;
  }

  /** @returns false, without a slot, if `waiter` is cancelled by its turn */
  async acquire(waiter?: Waiter): Promise<boolean> {
    return this.tryAcquire() || new Promise((resolve) => this.enqueue(resolve, waiter));
  }

  /**
   * Queues for a slot, after `tryAcquire` has failed.
   * @param settle called from `release`; with false if `waiter` is cancelled by then
   * @returns a function that leaves the queue, and does nothing once `settle` was called
   */
  enqueue(settle: (hasSlot: boolean) => void, waiter?: Waiter): () => void {
    const older = this.#newest;
    const waiting: Waiting = { waiter, settle, older, newer: undefined, isQueued: true };
    if (older === undefined) this.#oldest = waiting;
    else older.newer = waiting;
    this.#newest = waiting;
    this.#meter.set(++this.#queueLength);
    return () => this.#remove(waiting);
  }

  release(): void {
    this.#held--;
    while (this.free > 0 && this.#admitNext());
  }

  /**
   * Runs `job` in a slot.
   * @returns undefined, without running it, if `waiter` is cancelled by then
   */
  async run<Result>(job: () => Promise<Result>, waiter?: Waiter): Promise<Result | undefined> {
    if (waiter?.cancelled) return undefined;
    if (!this.tryAcquire() && !(await this.acquire(waiter))) return undefined;
    try {
      return await job();
    } finally {
      this.release();
    }
  }

  /** @returns false if nobody waits */
  #admitNext(): boolean {
    this.#wasNewest = this.#isOverloaded && !this.#wasNewest;
    for (;;) {
      const next = this.#wasNewest ? this.#newest : this.#oldest;
      if (next === undefined) break;
      this.#remove(next);
      if (next.waiter?.cancelled !== true) {
        this.#held++;
        next.settle(true);
        return true;
      }
      this.#isOverloaded = true;
      next.settle(false);
    }
    this.#isOverloaded = false;
    return false;
  }

  #remove(waiting: Waiting): void {
    if (!waiting.isQueued) return;
    const { older, newer } = waiting;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    // Its owner may keep the node for long, which must not keep the neighbours alive.
    waiting.older = undefined;
    waiting.newer = undefined;
    waiting.isQueued = false;
    this.#meter.set(--this.#queueLength);
  }
}
