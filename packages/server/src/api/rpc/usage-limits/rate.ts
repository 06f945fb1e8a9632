import type { Limit } from "./parse-limits.ts";

/**
 * One rate of one client: a token bucket that holds a second's worth. A charge may exceed what it
 * holds, and the client is then in debt until the bucket has refilled to zero.
 */
export class Rate {
  limit: Limit | undefined;
  /** What will be charged or refunded soon, beyond the bucket's present level. */
  expected = 0;
  /** The use between the last two calls of `measure`. */
  usedPerSecond = 0;
  #used = 0;
  #tokens = Number.POSITIVE_INFINITY;
  #refilledMs = 0;

  /** The time until the debt is paid; 0 if there is none. @param more is added to the debt */
  debtMs(nowMs: number, more = 0): number {
    if (this.limit === undefined) return 0;
    const { max } = this.limit;
    this.#tokens = Math.min(max, this.#tokens + ((nowMs - this.#refilledMs) * max) / 1_000);
    this.#refilledMs = nowMs;
    return Math.max(0, ((more - this.#tokens) * 1_000) / max);
  }

  /** Call `debtMs` first, which refills the bucket. */
  charge(amount: number): void {
    this.#used += amount;
    if (this.limit === undefined) this.#tokens = Number.POSITIVE_INFINITY;
    else this.#tokens -= amount;
  }

  /** Takes an estimate from the bucket, which is no use yet. @param amount negative to return it */
  prepay(amount: number): void {
    this.#tokens -= amount;
    this.expected -= amount;
  }

  measure(elapsedMs: number): void {
    this.usedPerSecond = Math.max(0, Math.round((this.#used * 1_000) / elapsedMs));
    this.#used = 0;
  }
}
