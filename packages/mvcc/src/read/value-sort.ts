import type { RawKeyValue } from "@kvorum/api";
import { compareBytes } from "@kvorum/base";
import { NumberList } from "../key-index/packed/number-list.ts";
import { limits } from "../limits.ts";
import { valueOfRecord } from "./range-options.ts";

export interface ValueSortOptions {
  /** The record of an item, by its number. */
  readonly read: (item: number) => RawKeyValue;
  readonly isDescending: boolean;
  /** Only this many items from the start of the order are wanted. */
  readonly itemsMax: number;
}

/** A sorted run, and the value of its next item. */
interface Head {
  readonly run: number;
  readonly at: number;
  readonly value: Uint8Array;
}

/**
 * Sorts the items of a range by value, stably, without holding all values in memory. Incoming items
 * are sorted in runs, of which only the order is kept. The merge rereads the values, holding one
 * per run at a time.
 */
export class ValueSort {
  /** In order once `step` has returned true. */
  readonly items = new NumberList();
  readonly #options: ValueSortOptions;
  readonly #runs: Uint32Array[] = [];
  #unsorted: { readonly item: number; readonly value: Uint8Array }[] = [];
  #unsortedBytes = 0;
  /** Sorted so that the next item is last. */
  readonly #heads: Head[] = [];
  /** Runs that the merge has begun. */
  #begun = 0;

  constructor(options: ValueSortOptions) {
    this.#options = options;
  }

  /** Items come in key order. The record is held until its run is sorted. @throws as `read` */
  add(item: number): void {
    const record = this.#options.read(item);
    this.#unsortedBytes += record.length;
    const count = this.#unsorted.push({ item, value: valueOfRecord(record) });
    if (count === limits.sortRunRecords || this.#unsortedBytes >= limits.sortRunBytes)
      this.#endRun();
  }

  /**
   * After the last `add`: reads about `most` values.
   * @returns whether all are in order
   * @throws as `read`
   */
  step(most: number): boolean {
    if (this.#unsorted.length > 0) this.#endRun();
    for (let done = 0; done < most; done++) {
      if (this.#begun < this.#runs.length) {
        this.#lineUp(this.#begun++, 0);
        continue;
      }
      const head = this.#heads.pop();
      if (head === undefined) return true;
      this.items.push(this.#runs[head.run]![head.at]!);
      if (this.items.length === this.#options.itemsMax) return true;
      this.#lineUp(head.run, head.at + 1);
    }
    return false;
  }

  #endRun(): void {
    const sorted = this.#unsorted.sort((left, right) => this.#compare(left.value, right.value));
    this.#runs.push(Uint32Array.from(sorted.slice(0, this.#options.itemsMax), ({ item }) => item));
    this.#unsorted = [];
    this.#unsortedBytes = 0;
  }

  /** Inserts a run's item, if it exists, among the heads. On a tie the earlier run comes first. */
  #lineUp(run: number, at: number): void {
    const item = this.#runs[run]![at];
    if (item === undefined) return;
    const value = valueOfRecord(this.#options.read(item));
    let [low, high] = [0, this.#heads.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = this.#heads[middle]!;
      if ((this.#compare(other.value, value) || other.run - run) > 0) low = middle + 1;
      else high = middle;
    }
    this.#heads.splice(low, 0, { run, at, value });
  }

  #compare(left: Uint8Array, right: Uint8Array): number {
    return this.#options.isDescending ? compareBytes(right, left) : compareBytes(left, right);
  }
}
