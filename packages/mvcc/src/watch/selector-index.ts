import { IntervalTree } from "./interval-tree.ts";
import { watchLimits } from "./limits.ts";
import { mapKeyOf } from "./map-key.ts";
import type { Selector } from "./watcher.ts";

/** Every selector in use: single keys in a map, ranges in an interval tree. */
export class SelectorIndex {
  readonly #keys = new Map<string, Selector>();
  readonly #ranges = new IntervalTree<Selector>();
  /**
   * How many ranges in the tree have no watcher. One is removed when a key matches it, or all in a
   * sweep: removing each at once takes seconds when a stream with 200,000 of them ends.
   */
  #dead = 0;
  /** Ranges that keys have matched and removed since the last sweep. */
  #removed = 0;

  get size(): number {
    return this.#keys.size + this.#ranges.size - this.#dead;
  }

  /** The selector of these keys, with one more watcher; made when it is the first. */
  acquire(key: string, end: string | undefined): Selector {
    let selector =
      end === undefined ? this.#keys.get(mapKeyOf(key)) : this.#ranges.find({ key, end });
    if (selector === undefined) {
      selector = { key, end, watchers: 0, kinds: [], matched: [] };
      if (end === undefined) this.#keys.set(mapKeyOf(key), selector);
      else this.#ranges.insert(selector);
    } else if (selector.watchers === 0) this.#dead--;
    selector.watchers++;
    return selector;
  }

  /** One watcher less. */
  release(selector: Selector): void {
    selector.watchers--;
    if (selector.watchers > 0) return;
    if (selector.end === undefined) this.#keys.delete(mapKeyOf(selector.key));
    else if (++this.#dead > watchLimits.deadRangesShareMax * this.#ranges.size) this.#sweep();
  }

  /** Appends every selector that selects `key` to `found`. */
  match(key: string, found: Selector[]): void {
    const exact = this.#keys.size === 0 ? undefined : this.#keys.get(mapKeyOf(key));
    if (exact !== undefined) found.push(exact);
    const start = found.length;
    if (this.#ranges.size > 0) this.#ranges.stab(key, found);
    if (this.#dead > 0) this.#removeDead(found, start);
  }

  /** Removes the ranges without a watcher from the tree, and from `found` from `start` on. */
  #removeDead(found: Selector[], start: number): void {
    let end = start;
    let isSweepDue = false;
    for (let i = start; i < found.length; i++) {
      const selector = found[i]!;
      if (selector.watchers > 0) found[end++] = selector;
      else if (++this.#removed > watchLimits.removedRangesShareMax * this.#ranges.size)
        isSweepDue = true;
      else {
        this.#ranges.remove(selector);
        this.#dead--;
      }
    }
    if (end < found.length) found.length = end;
    if (isSweepDue) this.#sweep();
  }

  #sweep(): void {
    this.#ranges.sweep(({ watchers }) => watchers > 0);
    this.#dead = 0;
    this.#removed = 0;
  }
}
