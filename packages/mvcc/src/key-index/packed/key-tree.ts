import { assert } from "@kvorum/base";
import sortedBtree from "sorted-btree";
import { KeyLeaf } from "./key-leaf.ts";

/**
 * An ordered map from keys to numbers: a B-tree of leaves that hold their keys outside the heap.
 *
 * Rejected: the B-tree alone, with a string for each key. V8 marks its whole heap for every few
 * dozen megabytes of values that pass through the process; with 450,000 keys that took 30 % of the
 * CPU time of a cluster's changes.
 */
export class KeyTree {
  /** By their lower bounds; together they cover all keys. */
  readonly #leaves = new BTree<string, KeyLeaf>(undefined, compareKeys);
  /**
   * Caches the last search: a transaction compares a key, then puts it; a restore goes in order.
   */
  #key: string | undefined;
  #leaf = new KeyLeaf({ low: "", high: undefined });
  #index = 0;
  readonly #pair: [string, KeyLeaf] = ["", this.#leaf];

  constructor() {
    this.#leaves.set("", this.#leaf);
  }

  get leafCount(): number {
    return this.#leaves.size;
  }

  /** The leaf in which a key stands, or would stand. */
  leafOf(key: string): KeyLeaf {
    this.#seek(key);
    return this.#leaf;
  }

  get(key: string): number | undefined {
    return this.#seek(key) ? this.#leaf.valueAt(this.#index) : undefined;
  }

  /** The highest key below `key`, if any. */
  lastBelow(key: string): string | undefined {
    this.#seek(key);
    let leaf: KeyLeaf | undefined = this.#leaf;
    let count = firstFrom(this.#index);
    while (leaf !== undefined && count === 0) {
      leaf = this.#leaves.nextLowerPair(leaf.low, this.#pair)?.[1];
      count = leaf?.count ?? 0;
    }
    return leaf?.keyAt(count - 1);
  }

  set(key: string, value: number): void {
    if (this.#seek(key)) {
      this.#leaf.setValue(this.#index, value);
      return;
    }
    if (this.#leaf.isFull) {
      this.#split();
      this.#seek(key);
    }
    this.#index = ~this.#index;
    this.#leaf.insert(this.#index, key, value);
  }

  delete(key: string): void {
    if (!this.#seek(key)) return;
    const leaf = this.#leaf;
    leaf.remove(this.#index);
    this.#key = undefined;
    if (!leaf.isSparse) return;
    const before = this.#leaves.nextLowerPair(leaf.low, this.#pair)?.[1];
    if (before !== undefined && (before.isSparse || leaf.count === 0)) this.#join(before);
    else if (leaf.next?.isSparse) this.#join(leaf);
  }

  /**
   * For `TreeFiller`: a leaf whose keys are above all others, and which begins where the last one
   * ends.
   */
  append(leaf: KeyLeaf): void {
    const last = this.#leaf;
    const isBehind = last.count === 0 || last.keyAt(last.count - 1) < leaf.low;
    assert(last.next === undefined && isBehind, "keys are appended behind all others");
    this.#leaves.set(leaf.low, leaf);
    last.high = leaf.low;
    last.next = leaf;
    this.#leaf = leaf;
  }

  /** Counts the range's keys leaf by leaf, and stops once there are more than `keysMax`. */
  sizeOf(range: KeyRange, keysMax = Number.POSITIVE_INFINITY): number {
    let keys = 0;
    this.walk(range, (_, from, to) => {
      keys += to - from;
      return keys <= keysMax;
    });
    return keys;
  }

  /**
   * Calls `visitor` with the indexes `[from, to)` of the range's keys in each leaf, until it
   * returns false. The visitor may change values, and nothing else.
   */
  walk(
    { start, end }: KeyRange,
    visitor: (leaf: KeyLeaf, from: number, to: number) => boolean,
  ): void {
    if (end !== undefined && end <= start) return;
    this.#seek(start);
    let from = firstFrom(this.#index);
    for (let leaf: KeyLeaf | undefined = this.#leaf; leaf !== undefined; leaf = leaf.next) {
      const isLast = end !== undefined && leaf.covers(end);
      const to = isLast ? firstFrom(leaf.search(end)) : leaf.count;
      if (!visitor(leaf, from, to) || isLast) return;
      from = 0;
    }
  }

  /** @returns whether the key is there */
  #seek(key: string): boolean {
    if (key !== this.#key) {
      if (!this.#leaf.covers(key))
        this.#leaf = this.#leaves.getPairOrNextLower(key, this.#pair)![1];
      this.#index = this.#leaf.search(key);
      this.#key = key;
    }
    return this.#index >= 0;
  }

  /** Splits in the middle, or near the end if the new key goes there, so appends fill leaves. */
  #split(): void {
    const { count } = this.#leaf;
    const nearEnd = Math.floor(count * ASCENDING_FILL);
    const next = this.#leaf.split(~this.#index > nearEnd ? nearEnd : count >> 1);
    this.#leaves.set(next.low, next);
    this.#key = undefined;
  }

  #join(leaf: KeyLeaf): void {
    this.#leaves.delete(leaf.next!.low);
    leaf.joinNext();
    this.#leaf = leaf;
  }
}

/** A half-open range of keys, one character a byte; `end` undefined means no upper bound. */
export interface KeyRange {
  readonly start: string;
  readonly end: string | undefined;
}

/** The fill factor for ascending keys. It leaves free space for keys that arrive late. */
export const ASCENDING_FILL = 7 / 8;

/** The index of a key that was searched, or of the next higher one. */
function firstFrom(index: number): number {
  return index < 0 ? ~index : index;
}

function compareKeys(left: string, right: string): number {
  return left < right ? -1 : left === right ? 0 : 1;
}

type Loaded = typeof sortedBtree | typeof sortedBtree.default;

/**
 * The class of the CommonJS module "sorted-btree": Node puts the module's exports object where a
 * bundler or test runner that understands its `__esModule` mark puts the class itself.
 */
const loaded: Loaded = sortedBtree;
const BTree =
  typeof loaded === "function" ? (loaded as typeof sortedBtree.default) : loaded.default;
