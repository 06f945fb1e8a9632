import { etcdserverpb, type RawKeyValue } from "@kvorum/api";
import type { RecordReader } from "../cache/record-reader.ts";
import type { FoundRevision } from "../key-index/found-revision.ts";
import type { KeyLeaf } from "../key-index/packed/key-leaf.ts";
import { NumberList } from "../key-index/packed/number-list.ts";
import { limits } from "../limits.ts";
import { encodeIndexedKey } from "../record/key-value.ts";
import type { Revision } from "../types.ts";
import { BareRecords } from "./bare-records.ts";
import { withoutValue } from "./range-options.ts";
import { SteppedSort } from "./stepped-sort.ts";
import { ValueSort } from "./value-sort.ts";

const { RangeRequest_SortOrder: SortOrder, RangeRequest_SortTarget: SortTarget } = etcdserverpb;

/**
 * The keys of a sorted or filtered range, until their records are listed. Each is a row of numbers
 * outside the heap, which objects for all keys of a store would exhaust.
 *
 *     add (in key order) ... --> sort ... --> count, revisionAt, bareAt (in the response's order)
 *
 * Keys of equal rank stay in key order, which etcd leaves open. The order NONE means ASCEND.
 */
export class RangeItems {
  readonly #reader: RecordReader;
  readonly #limit: number;
  readonly #sign: 1 | -1;
  readonly #keepsKeys: boolean;
  /** At most one of these two is set; with neither, the order is by key. */
  readonly #rankedBy: keyof FoundRevision | undefined;
  readonly #byValue: ValueSort | undefined;
  #byRank: SteppedSort | undefined;
  #rows = noRows();
  /** A later key needs a lower signed rank to be within the limit. */
  #rankEnd = Number.POSITIVE_INFINITY;

  constructor(reader: RecordReader, request: etcdserverpb.RangeRequest) {
    const { limit, sortOrder, sortTarget, keysOnly } = request;
    const isDescending = sortOrder === SortOrder.DESCEND;
    this.#reader = reader;
    this.#limit = limit > 0 ? limit : Number.POSITIVE_INFINITY;
    this.#sign = isDescending ? -1 : 1;
    this.#rankedBy = RANKS.get(sortTarget);
    this.#keepsKeys = keysOnly && sortTarget !== SortTarget.VALUE;
    if (sortTarget !== SortTarget.VALUE) return;
    const read = (row: number) => this.#recordOf(row);
    this.#byValue = new ValueSort({ read, isDescending, itemsMax: this.#limit });
  }

  /** The number of keys within the limit. */
  get count(): number {
    return Math.min(this.#rows.mains.length, this.#limit);
  }

  /** Estimated memory that grows with the keys, including what the sort will need. */
  get heldBytes(): number {
    const { mains, bare } = this.#rows;
    return mains.length * limits.rangeItemBytes + bare.bytes;
  }

  /** @returns false if the key is beyond the limit already @throws as `RecordReader` */
  add(found: FoundRevision, leaf: KeyLeaf, index: number): boolean {
    const { mains, subs, ranks, bare } = this.#rows;
    if (this.#rankedBy !== undefined) {
      const rank = found[this.#rankedBy];
      if (this.#sign * rank >= this.#rankEnd) return false;
      // Locks ask for one key.
      if (this.#limit === 1) this.#rankEnd = this.#sign * rank;
      ranks.push(rank);
    } else if (this.#byValue === undefined && this.#sign === 1 && mains.length >= this.#limit) {
      return false;
    }
    mains.push(found.main);
    subs.push(found.sub);
    if (this.#keepsKeys) bare.add(encodeIndexedKey(leaf, index, found));
    const { sortRunRecords: run } = limits;
    if (this.#byValue !== undefined) this.#byValue.add(mains.length - 1);
    else if (this.#limit <= run && mains.length === this.#limit + run) this.#keepFirst();
    return true;
  }

  /** Places about `most` keys. @returns whether all are in order @throws as `RecordReader` */
  sort(most: number): boolean {
    if (this.#rankedBy === undefined) return this.#byValue?.step(most) ?? true;
    const { ranks } = this.#rows;
    const compare = (left: number, right: number) => ranks.at(left) - ranks.at(right);
    const inOrder: typeof compare =
      this.#sign === 1 ? compare : (left, right) => compare(right, left);
    this.#byRank ??= new SteppedSort(ranks.length, inOrder);
    return this.#byRank.step(most);
  }

  revisionAt(index: number): Revision {
    const row = this.#rowAt(index);
    return { main: this.#rows.mains.at(row), sub: this.#rows.subs.at(row) };
  }

  /** The KeyValue of keys_only. @throws as `RecordReader` */
  bareAt(index: number): RawKeyValue {
    const row = this.#rowAt(index);
    return this.#keepsKeys ? this.#rows.bare.at(row) : withoutValue(this.#recordOf(row));
  }

  #rowAt(index: number): number {
    if (this.#byValue !== undefined) return this.#byValue.items.at(index);
    if (this.#byRank !== undefined) return this.#byRank.items[index]!;
    return this.#sign === 1 ? index : this.#rows.mains.length - 1 - index;
  }

  #recordOf(row: number): RawKeyValue {
    return Buffer.from(this.#reader.borrow(this.#rows.mains.at(row), this.#rows.subs.at(row)));
  }

  /** Drops the rows that can't be within the limit, whichever keys come later. */
  #keepFirst(): void {
    this.sort(Number.POSITIVE_INFINITY);
    const { mains, subs, ranks } = this.#rows;
    const first = new Uint32Array(this.#limit).map((_, index) => this.#rowAt(index));
    const isRanked = this.#rankedBy !== undefined;
    if (isRanked) this.#rankEnd = this.#sign * ranks.at(first.at(-1)!);
    const kept = noRows();
    for (const row of first.sort()) {
      kept.mains.push(mains.at(row));
      kept.subs.push(subs.at(row));
      if (isRanked) kept.ranks.push(ranks.at(row));
      // A view would hold a whole block of other keys.
      if (this.#keepsKeys) kept.bare.add(Buffer.from(this.#rows.bare.at(row)));
    }
    this.#rows = kept;
    this.#byRank = undefined;
  }
}

const RANKS = new Map<etcdserverpb.RangeRequest_SortTarget, keyof FoundRevision>([
  [SortTarget.VERSION, "version"],
  [SortTarget.CREATE, "created"],
  [SortTarget.MOD, "main"],
]);

/** Columns in key order; those that a request doesn't need stay empty. */
interface Rows {
  readonly mains: NumberList;
  readonly subs: NumberList;
  readonly ranks: NumberList;
  readonly bare: BareRecords;
}

function noRows(): Rows {
  const [mains, subs, ranks] = [new NumberList(), new NumberList(), new NumberList()];
  return { mains, subs, ranks, bare: new BareRecords() };
}
