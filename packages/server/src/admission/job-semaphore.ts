import { Fifo } from "@kvorum/base";

/** A caller that waits. It is `cancelled` once it no longer wants the answer. */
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

interface Waiting {
  readonly waiter: Waiter | undefined;
  readonly resolve: (hasSlot: boolean) => void;
}

/**
 * A semaphore that runs a few jobs at a time. The others wait, normally in FIFO order. Once a
 * waiter is found cancelled, every second slot goes to the newest waiter until the queue is empty.
 * The oldest is then about to time out, so clients that retry would otherwise never get an answer
 * in time.
 */
export class JobSemaphore {
  readonly #waiting = new Fifo<Waiting>();
  /** The number of slots. If changed, running jobs continue, and new slots fill when a job ends. */
  places: number;
  #running = 0;
  #isOverloaded = false;
  #wasNewest = false;

  constructor(places: number) {
    this.places = places;
  }

  get size(): number {
    return this.#waiting.length;
  }

  /**
   * Runs `job` once a slot is free.
   * @returns undefined, without running it, if `waiter` is cancelled by then
   */
  async run<Result>(job: () => Promise<Result>, waiter?: Waiter): Promise<Result | undefined> {
    if (waiter?.cancelled) return undefined;
    if (this.#running < this.places && this.size === 0) this.#running++;
    else if (!(await new Promise((resolve) => this.#waiting.push({ waiter, resolve })))) return;
    try {
      return await job();
    } finally {
      this.#running--;
      while (this.#running < this.places && this.#admitNext()) this.#running++;
    }
  }

  /** @returns false if nobody waits */
  #admitNext(): boolean {
    const waiting = this.#waiting;
    this.#wasNewest = this.#isOverloaded && !this.#wasNewest;
    for (;;) {
      const next = this.#wasNewest ? waiting.pop() : waiting.shift();
      if (next === undefined) break;
      const isWanted = next.waiter?.cancelled !== true;
      next.resolve(isWanted);
      if (isWanted) return true;
      this.#isOverloaded = true;
    }
    this.#isOverloaded = false;
    return false;
  }
}
