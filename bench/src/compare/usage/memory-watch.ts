import { nodeClock } from "@kvorum/base/node";
import { anonymousBytes } from "./process-usage.ts";

/** Between two looks at a process, which cost some 20 us each. */
const INTERVAL_MS = 50;

/**
 * Follows the memory of a server's processes that is their own. What they map of files is the
 * system's page cache, which a machine gives back when it needs it, and isn't counted.
 */
export class MemoryWatch {
  readonly #pids = new Set<number>();
  #peakBytes = 0;
  #isOver = false;

  constructor() {
    this.#poll();
  }

  /** Adds a process, from its very start on; one that has ended is left out by itself. */
  add(pid: number): void {
    this.#pids.add(pid);
  }

  /** The most that one of the processes had since the last call. */
  takePeak(): number {
    this.#sample();
    const peak = this.#peakBytes;
    this.#peakBytes = 0;
    return peak;
  }

  stop(): void {
    this.#isOver = true;
  }

  #poll(): void {
    if (this.#isOver) return;
    this.#sample();
    nodeClock.after(INTERVAL_MS, () => this.#poll());
  }

  #sample(): void {
    for (const pid of this.#pids) {
      const bytes = anonymousBytes(pid);
      if (bytes === undefined) this.#pids.delete(pid);
      else this.#peakBytes = Math.max(this.#peakBytes, bytes);
    }
  }
}
