import { createPrng, type Prng, SimulatedClock } from "@kvorum/base";

const FINISH_MS_MAX = 60_000;

/** What all parts of one simulated cluster share: time, randomness, and the record of the run. */
export class World {
  readonly clock = new SimulatedClock();
  readonly prng: Prng;
  /** How often each path of interest was reached. */
  readonly reached = new Map<string, number>();
  /** Every message, log line, request and fault, in order; undefined unless it was asked for. */
  readonly trace: string[] | undefined;
  readonly #failures: unknown[] = [];

  constructor(seed: number, trace?: string[]) {
    this.prng = createPrng(seed);
    this.trace = trace;
  }

  /** Adds a line to the trace. The text is a function, so that it costs nothing without a trace. */
  note(who: string, text: () => string): void {
    this.trace?.push(`${this.clock.nowMs().toFixed(3)} ${who} ${text()}`);
  }

  reach(path: string): void {
    this.reached.set(path, (this.reached.get(path) ?? 0) + 1);
    this.note("reached", () => path);
  }

  /** Fails the run from a callback or a promise, where a member might catch an exception. */
  readonly fail = (error: unknown): void => {
    this.note("failure", () => String(error));
    this.#failures.push(error);
  };

  /** Lets time pass. @throws the first failure */
  async run(forMs: number): Promise<void> {
    // From here on this is a promise job, as `drainPromises` requires.
    await undefined;
    await this.clock.run(forMs, drainPromises);
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  /** Lets time pass until `promise` settles. */
  async finish<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (const endMs = this.clock.nowMs() + FINISH_MS_MAX; !isSettled; await this.run(10)) {
      if (this.clock.nowMs() > endMs) throw new Error("nothing happened for a simulated minute");
    }
    return promise;
  }

  chance(probability: number): boolean {
    return this.prng.float() < probability;
  }

  /** Undefined if there are no items. */
  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[this.prng.below(Math.max(1, items.length))];
  }
}

/**
 * Node runs a tick that a promise job has queued only after all other promise jobs. That is cheaper
 * than a turn of the event loop, and no real IO can finish in between and change the run.
 */
function drainPromises(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
