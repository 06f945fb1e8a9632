import type { Clock, Timer } from "@kvorum/base";
import { observeLimits } from "./limits.ts";

interface Tally<Level> {
  readonly level: Level;
  readonly message: string;
  second: number;
  /** The lines of that second, written or not. */
  count: number;
  /** The lines that were left out since the last report. */
  leftOut: number;
}

/**
 * Samples repeated log lines: each second, the first hundred pass, then every hundredth. A second
 * after it has left out a line, it reports how many of each message it has left out.
 */
export class LogSampler<Level extends string> {
  readonly #clock: Clock;
  readonly #onLeftOut: (level: Level, message: string, count: number) => void;
  /** By level, then by message: a joined key would be built and hashed for every line. */
  readonly #tallies = new Map<Level, Map<string, Tally<Level>>>();
  readonly #unreported: Tally<Level>[] = [];
  #timer: Timer | undefined;

  constructor(clock: Clock, onLeftOut: (level: Level, message: string, count: number) => void) {
    this.#clock = clock;
    this.#onLeftOut = onLeftOut;
  }

  /** Counts a line, and says whether to write it. */
  admits(level: Level, message: string): boolean {
    const tally = this.#tallyOf(level, message);
    if (passes(++tally.count)) return true;
    this.#leaveOut(tally);
    return false;
  }

  /**
   * Says whether `admits` would refuse the line, or the second has had `perSecondMax` such lines.
   * It counts the line only then.
   */
  drops(level: Level, message: string, perSecondMax = Number.POSITIVE_INFINITY): boolean {
    const tally = this.#tallyOf(level, message);
    if (tally.count < perSecondMax && passes(tally.count + 1)) return false;
    tally.count++;
    this.#leaveOut(tally);
    return true;
  }

  /** Reports at once what was left out so far. */
  flush(): void {
    this.#timer?.clear();
    this.#timer = undefined;
    for (const tally of this.#unreported.splice(0)) {
      const count = tally.leftOut;
      tally.leftOut = 0;
      this.#onLeftOut(tally.level, tally.message, count);
    }
  }

  #leaveOut(tally: Tally<Level>): void {
    if (tally.leftOut++ === 0) this.#unreported.push(tally);
    // Unlike `after`, this timer doesn't keep the process alive.
    this.#timer ??= this.#clock.every(1000, () => this.flush());
  }

  #tallyOf(level: Level, message: string): Tally<Level> {
    const second = Math.floor(this.#clock.nowMs() / 1000);
    const tallies = this.#tallies.getOrInsertComputed(level, () => new Map());
    let tally = tallies.get(message);
    if (tally === undefined) {
      if (tallies.size >= observeLimits.sampledMessagesMax) tallies.clear();
      tally = { level, message, second, count: 0, leftOut: 0 };
      tallies.set(message, tally);
    } else if (tally.second !== second) [tally.second, tally.count] = [second, 0];
    return tally;
  }
}

function passes(count: number): boolean {
  const { sampleFirst, sampleThereafter } = observeLimits;
  return count <= sampleFirst || (count - sampleFirst) % sampleThereafter === 0;
}
