import type { KeyRange } from "../key-index/packed/key-tree.ts";
import type { TreeIndex } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";

/** How many keys a range had from `start` on. */
interface Remainder {
  readonly start: string;
  readonly count: number;
}

/**
 * Caches how many keys remain after recently read pages. Each response counts the keys of its whole
 * range, so listing 150,000 keys in pages of 500 would count 22 million. But the next page begins
 * where the last one ended, and at the same revision, whose keys never change. A client with
 * several endpoints reads the pages between from other members; then only their keys are counted.
 */
export class RemainingKeyCounts {
  readonly #index: Pick<TreeIndex, "count">;
  /** Keyed by revision and range. The latest is also keyed by revision and range end alone. */
  readonly #remainders = new Map<string, Remainder>();

  constructor(index: Pick<TreeIndex, "count">) {
    this.#index = index;
  }

  /** How many keys the range had at revision `at`; undefined if that is not cached. */
  find(at: number, range: KeyRange): number | undefined {
    if (range.end !== undefined && range.start >= range.end) return undefined;
    const known =
      this.#remainders.get(nameOf(at, range)) ?? this.#remainders.get(nameOfEnd(at, range));
    if (known === undefined || known.start === range.start) return known?.count;
    const isBehind = known.start < range.start;
    const [start, end] = isBehind ? [known.start, range.start] : [range.start, known.start];
    const { count, next } = this.#index.count({ start, end }, at, limits.listedGapKeysMax);
    if (next !== undefined) return undefined;
    return isBehind ? known.count - count : known.count + count;
  }

  /** @param at a revision to which nothing can be added any more */
  note(at: number, range: KeyRange, count: number): void {
    const name = nameOf(at, range);
    if (name.length > NAME_LENGTH_MAX) return;
    const remainder = { start: range.start, count };
    this.#set(name, remainder);
    this.#set(nameOfEnd(at, range), remainder);
  }

  #set(name: string, remainder: Remainder): void {
    // Re-inserting makes it the last to be evicted.
    this.#remainders.delete(name);
    this.#remainders.set(name, remainder);
    if (this.#remainders.size <= limits.remainingCountsMax) return;
    const [oldest] = this.#remainders.keys();
    this.#remainders.delete(oldest!);
  }
}

/** Longer names are not cached: long listings don't have such keys. */
const NAME_LENGTH_MAX = 4_096;

function nameOf(at: number, { start, end = "" }: KeyRange): string {
  return `${at} ${start.length} ${start}${end}`;
}

function nameOfEnd(at: number, { end = "" }: KeyRange): string {
  return `${at} to ${end}`;
}
