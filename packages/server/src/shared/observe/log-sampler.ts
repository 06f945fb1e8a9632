import type { Clock } from "@kvorum/base";
import { observeLimits } from "./limits.ts";

interface Tally {
  second: number;
  count: number;
}

/** Samples repeated log lines: each second, the first hundred pass, then every hundredth. */
export class LogSampler {
  readonly #clock: Clock;
  /** By level, then by message: a joined key would be built and hashed for every line. */
  readonly #tallies = new Map<string, Map<string, Tally>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a line, and says whether to write it. */
  admits(level: string, message: string): boolean {
    return passes(++this.#tallyOf(level, message).count);
  }

  /** Says whether `admits` would refuse the line, and counts it only then. */
  drops(level: string, message: string): boolean {
    const tally = this.#tallyOf(level, message);
    if (passes(tally.count + 1)) return false;
    tally.count++;
    return true;
  }

  #tallyOf(level: string, message: string): Tally {
    const second = Math.floor(this.#clock.nowMs() / 1000);
    const tallies = this.#tallies.getOrInsertComputed(level, () => new Map());
    let tally = tallies.get(message);
    if (tally?.second === second) return tally;
    if (tallies.size >= observeLimits.sampledMessagesMax) tallies.clear();
    tally = { second, count: 0 };
    tallies.set(message, tally);
    return tally;
  }
}

function passes(count: number): boolean {
  const { sampleFirst, sampleThereafter } = observeLimits;
  return count <= sampleFirst || (count - sampleFirst) % sampleThereafter === 0;
}
