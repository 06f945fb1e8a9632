/** The seconds over which the rate is shown and averaged. */
export const SHOWN_SECONDS = 60;
const MEAN_SECONDS = 10;

/** How many changes came in each of the last seconds. */
export class Rate {
  readonly #counts: number[] = Array.from({ length: SHOWN_SECONDS }, () => 0);
  #second = 0;

  add(count: number, nowMs: number): void {
    this.#moveTo(nowMs);
    this.#counts[this.#counts.length - 1]! += count;
  }

  /** Oldest first; the last second is not over. */
  counts(nowMs: number): readonly number[] {
    this.#moveTo(nowMs);
    return [...this.#counts];
  }

  /** Changes a second, without the second that is not over. */
  static mean(counts: readonly number[]): number {
    const whole = counts.slice(-MEAN_SECONDS - 1, -1);
    return whole.reduce((sum, count) => sum + count, 0) / MEAN_SECONDS;
  }

  #moveTo(nowMs: number): void {
    const second = Math.floor(nowMs / 1_000);
    const passed = Math.min(second - this.#second, SHOWN_SECONDS);
    for (let i = 0; i < passed; i++) {
      this.#counts.shift();
      this.#counts.push(0);
    }
    this.#second = second;
  }
}
