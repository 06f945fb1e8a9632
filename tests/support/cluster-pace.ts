/**
 * Paces the clients of a background load, which would otherwise use up a core for as long as its test
 * waits for starts and elections. They rest between requests, unless the test needs their work.
 */
export class Pace {
  readonly #restMs: number;
  readonly #resting = new Set<() => void>();
  #isHurried = false;

  /** @param restMs the mean time of a rest */
  constructor(restMs: number) {
    this.#restMs = restMs;
  }

  /** The times vary, so that clients which were hurried together don't all rest together. */
  async rest(): Promise<void> {
    if (this.#isHurried || this.#restMs === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, this.#restMs * (0.5 + Math.random()));
    this.#resting.add(resolve);
    await promise;
    this.#resting.delete(resolve);
    clearTimeout(timer);
  }

  /** Ends the present rests. */
  wake(): void {
    for (const resolve of this.#resting) resolve();
  }

  /** Nobody rests until `wait` has ended. */
  async hurried(wait: () => Promise<unknown>): Promise<void> {
    this.#isHurried = true;
    this.wake();
    try {
      await wait();
    } finally {
      this.#isHurried = false;
    }
  }
}
