import type { KeyRange } from "../../key-index/packed/key-tree.ts";

/** Indexes many events by key, so that each of many watchers finds its few without a full scan. */
export class EventsByKey<Logged extends { readonly event: { readonly key: string } }> {
  readonly #events: readonly Logged[];
  /** Indexes into `#events`; undefined if they are already sorted, as a deletion's are. */
  readonly #order: Uint32Array | undefined;

  constructor(events: readonly Logged[]) {
    this.#events = events;
    const keyAt = (index: number) => events[index]!.event.key;
    const isSorted = events.every(({ event }, i) => i === 0 || keyAt(i - 1) <= event.key);
    const byKey = (a: number, b: number) => (keyAt(a) < keyAt(b) ? -1 : +(keyAt(a) > keyAt(b)));
    this.#order = isSorted ? undefined : Uint32Array.from(events.keys()).sort(byKey);
  }

  /** How many events `of` would return, without collecting them. */
  count(range: KeyRange): number {
    return this.#endOf(range) - this.#firstFrom(range.start);
  }

  /** In their original order. */
  of(range: KeyRange): readonly Logged[] {
    const start = this.#firstFrom(range.start);
    const end = this.#endOf(range);
    if (end - start === this.#events.length) return this.#events;
    if (this.#order === undefined) return this.#events.slice(start, end);
    return Array.from(this.#order.slice(start, end).sort(), (index) => this.#events[index]!);
  }

  #endOf({ end }: KeyRange): number {
    return end === undefined ? this.#events.length : this.#firstFrom(end);
  }

  #firstFrom(key: string): number {
    let [low, high] = [0, this.#events.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#events[this.#order?.[middle] ?? middle]!.event.key >= key) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
