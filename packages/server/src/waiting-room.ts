import { Fifo } from "@kvorum/base";

/** Whoever waits; `cancelled` once nobody wants the answer any more. */
export interface Waiter {
  readonly cancelled: boolean;
}

/** A waiter that is cancelled once `signal` aborts; never without one. */
export function waiterOf(signal: AbortSignal | undefined): Waiter {
  return {
    get cancelled() {
      return signal?.aborted === true;
    },
  };
}

interface Waiting {
  readonly waiter: Waiter | undefined;
  readonly resolve: (hasPlace: boolean) => void;
}

/**
 * Lets a few jobs run at a time. The others wait, oldest first, until some of them give up while
 * they wait. From then until the room is empty, every second place goes to the newest: the oldest
 * is then about to time out, so clients that retry would otherwise never get an answer in time.
 */
export class WaitingRoom {
  readonly #waiting = new Fifo<Waiting>();
  /** May be changed. Jobs that run go on; new places are filled when the next job ends. */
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

  /** Runs `job` in its turn. @returns undefined without running it if `waiter` has gone by then */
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
