import type { KeyRange } from "../packed/key-tree.js";

/**
 * Many events in the order of their keys, so that each of many watchers finds its few without
 * reading all.
 */
export class EventsByKey<Logged extends { readonly event: { readonly key: string } }> {
  readonly #events: readonly Logged[];
  /** Places in `#events`; undefined where these are in order, as those of a deletion are. */
  readonly #order: Uint32Array | undefined;

  constructor(events: readonly Logged[]) {
    this.#events = events;
    const keyAt = (place: number) => events[place]!.event.key;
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
    return Array.from(this.#order.slice(start, end).sort(), (place) => this.#events[place]!);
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
