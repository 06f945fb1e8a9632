import { asInteger } from "./as-integer.ts";
import type { ByteRun } from "./byte-run.ts";

/**
 * The keys in `[low, high)`, in order and each with a number, outside the heap. All keys share the
 * common prefix of the two bounds, so only their suffixes are stored:
 *
 *     low "/pods/a"   high "/pods/k"   prefix "/pods/"
 *     suffixes  a p i d b d n s        starts [0 3 5 8]        values [17 4 9]
 *
 * Keys are latin1 strings, one character a byte.
 */
export class KeyLeaf {
  readonly low: string;
  /** Undefined is no bound. It may be lowered. */
  high: string | undefined;
  /** The leaf that begins at `high`. */
  next: KeyLeaf | undefined = undefined;
  count = 0;
  /** The cached count of keys, valid until a key is added or removed. */
  census: Census | undefined = undefined;
  /**
   * Set by a caller that will revisit some of its keys. A leaf that takes over keys inherits it.
   */
  isMarked = false;
  readonly #values: Float64Array;
  /** One more than there are keys. */
  readonly #starts: Int32Array;
  #prefix: string;
  #suffixes = NO_BYTES;

  constructor({ low, high }: { readonly low: string; readonly high: string | undefined }) {
    this.low = low;
    this.high = high;
    this.#prefix = sharedPrefix(low, high ?? "");
    const memory = new ArrayBuffer(8 * LEAF_KEYS_MAX + 4 * (LEAF_KEYS_MAX + 1));
    this.#values = new Float64Array(memory, 0, LEAF_KEYS_MAX);
    this.#starts = new Int32Array(memory, 8 * LEAF_KEYS_MAX);
  }

  /** It must be split before it takes another key. */
  get isFull(): boolean {
    if (this.count === LEAF_KEYS_MAX) return true;
    return this.count >= LEAF_KEYS_MIN && this.#starts[this.count]! >= LEAF_BYTES_MAX;
  }

  /** Two such leaves should become one. */
  get isSparse(): boolean {
    return this.count < LEAF_KEYS_MAX / 4 && this.#starts[this.count]! < LEAF_BYTES_MAX / 4;
  }

  covers(key: string): boolean {
    return key >= this.low && (this.high === undefined || key < this.high);
  }

  keyAt(i: number): string {
    return this.#prefix + this.#suffixes.latin1Slice(this.#starts[i]!, this.#starts[i + 1]!);
  }

  keyLengthAt(i: number): number {
    return this.#prefix.length + this.#starts[i + 1]! - this.#starts[i]!;
  }

  /** Adds a key to `into`, without its first `skipped` characters. */
  copyKey(i: number, into: ByteRun, skipped = 0): void {
    const ofSuffix = skipped - this.#prefix.length;
    if (ofSuffix < 0) into.addText(this.#prefix, skipped);
    into.add(this.#suffixes, this.#starts[i]! + Math.max(0, ofSuffix), this.#starts[i + 1]!);
  }

  /** A copy of the keys from index `from` up to `to`, which later changes don't affect. */
  copyKeys({ from, to }: { readonly from: number; readonly to: number }): CopiedKeys {
    const suffixes = Buffer.from(this.#suffixes.subarray(0, this.#starts[to]));
    return { prefix: this.#prefix, suffixes, starts: this.#starts.slice(from, to + 1) };
  }

  /** Copies a key to `at` of `into`, where it must fit. */
  writeKey(i: number, into: Uint8Array, at: number): void {
    const prefix = this.#prefix;
    const suffixes = this.#suffixes;
    const end = this.#starts[i + 1]!;
    let to = at;
    for (let from = 0; from < prefix.length; from++) into[to++] = prefix.charCodeAt(from);
    for (let from = this.#starts[i]!; from < end; from++) into[to++] = suffixes[from]!;
  }

  /** The length of the prefix that a key shares with the one at index `earlier`. */
  sharedLength(i: number, { earlier }: { readonly earlier: number }): number {
    const suffixes = this.#suffixes;
    const start = this.#starts[i]!;
    const other = this.#starts[earlier]!;
    // The higher key is no prefix of the lower one, so it does not end first.
    const most = this.#starts[earlier + 1]! - other;
    let length = 0;
    while (length < most && suffixes[other + length] === suffixes[start + length]) length++;
    return this.#prefix.length + length;
  }

  valueAt(i: number): number {
    return asInteger(this.#values[i]!);
  }

  setValue(i: number, value: number): void {
    this.#values[i] = value;
  }

  /** The index of a key that the leaf covers; if it is absent, `~index` of the next higher key. */
  search(key: string): number {
    const suffixes = this.#suffixes;
    const starts = this.#starts;
    const skipped = this.#prefix.length;
    let from = 0;
    let to = this.count;
    // What the key shares with both neighbours of [from, to), it shares with all between them.
    let sharedBelow = skipped;
    let sharedAbove = skipped;
    while (from < to) {
      const middle = (from + to) >> 1;
      const start = starts[middle]! - skipped;
      const length = starts[middle + 1]! - start;
      const end = Math.min(length, key.length);
      let at = Math.min(sharedBelow, sharedAbove);
      while (at < end && key.charCodeAt(at) === suffixes[start + at]) at++;
      const order = at < end ? key.charCodeAt(at) - suffixes[start + at]! : key.length - length;
      if (order === 0) return middle;
      if (order > 0) {
        from = middle + 1;
        sharedBelow = at;
      } else {
        to = middle;
        sharedAbove = at;
      }
    }
    return ~from;
  }

  /** @param i where `search` has missed the key */
  insert(i: number, key: string, value: number): void {
    const starts = this.#starts;
    const skipped = this.#prefix.length;
    const length = key.length - skipped;
    const { count } = this;
    const start = starts[i]!;
    const end = starts[count]!;
    if (end + length > this.#suffixes.length) this.#resize(Math.ceil((end + length) * GROWTH));
    const suffixes = this.#suffixes;
    if (i < count) {
      suffixes.copyWithin(start + length, start, end);
      this.#values.copyWithin(i + 1, i, count);
    }
    for (let j = count; j >= i; j--) starts[j + 1] = starts[j]! + length;
    for (let at = 0; at < length; at++) suffixes[start + at] = key.charCodeAt(skipped + at);
    this.#values[i] = value;
    this.count++;
    this.census = undefined;
  }

  remove(i: number): void {
    const starts = this.#starts;
    const length = starts[i + 1]! - starts[i]!;
    this.#suffixes.copyWithin(starts[i]!, starts[i + 1]!, starts[this.count]!);
    this.#values.copyWithin(i, i + 1, this.count);
    this.count--;
    this.census = undefined;
    for (let j = i + 1; j <= this.count; j++) starts[j] = starts[j + 1]! - length;
  }

  /**
   * Replaces the leaf's contents with these keys, in memory of exactly their size.
   * @param source its prefix must be no longer than this leaf's; it may be this leaf's own data
   */
  take(source: PackedKeys, { from, to }: { readonly from: number; readonly to: number }): void {
    const prefix = sharedPrefix(this.low, this.high ?? "");
    const dropped = prefix.length - source.prefixLength;
    const { suffixes: old, starts, values } = source;
    let start = starts[from]!;
    const suffixes = Buffer.allocUnsafeSlow(starts[to]! - start - dropped * (to - from));
    for (let i = from, used = 0; i < to; i++) {
      const end = starts[i + 1]!;
      for (let at = start + dropped; at < end; at++) suffixes[used++] = old[at]!;
      this.#starts[i - from + 1] = used;
      this.#values[i - from] = values[i]!;
      start = end;
    }
    this.#prefix = prefix;
    this.#suffixes = suffixes;
    this.count = to - from;
    this.census = undefined;
  }

  /** Moves the keys from index `from` on to a new next leaf, and returns it. */
  split(from: number): KeyLeaf {
    const next = new KeyLeaf({ low: this.keyAt(from), high: this.high });
    next.next = this.next;
    next.isMarked = this.isMarked;
    const own = {
      prefixLength: this.#prefix.length,
      suffixes: this.#suffixes,
      starts: this.#starts,
      values: this.#values,
    };
    next.take(own, { from, to: this.count });
    this.next = next;
    this.high = next.low;
    this.take(own, { from: 0, to: from });
    return next;
  }

  /** Takes the keys and the range of the next leaf, which is left empty. */
  joinNext(): void {
    const next = this.next!;
    const keys: string[] = [];
    const values: number[] = [];
    for (const leaf of [this, next]) {
      for (let i = 0; i < leaf.count; i++) {
        keys.push(leaf.keyAt(i));
        values.push(leaf.valueAt(i));
      }
    }
    next.count = 0;
    this.high = next.high;
    this.next = next.next;
    this.isMarked ||= next.isMarked;
    this.#fill(keys, values);
  }

  /** As `take`, of strings. */
  #fill(keys: readonly string[], values: readonly number[]): void {
    this.count = 0;
    this.#prefix = sharedPrefix(this.low, this.high ?? "");
    this.#resize(keys.reduce((sum, key) => sum + key.length - this.#prefix.length, 0));
    for (let i = 0; i < keys.length; i++) this.insert(i, keys[i]!, values[i]!);
  }

  #resize(bytes: number): void {
    const suffixes = Buffer.allocUnsafeSlow(bytes);
    this.#suffixes.copy(suffixes, 0, 0, this.#starts[this.count]);
    this.#suffixes = suffixes;
  }
}

/** Keys with their numbers, laid out as in a leaf. */
export interface PackedKeys {
  /** The length of the prefix that all keys have before their suffix. */
  readonly prefixLength: number;
  readonly suffixes: Uint8Array;
  readonly starts: Int32Array;
  readonly values: Float64Array;
}

/** Key `i` is `prefix`, followed by the bytes of `suffixes` from `starts[i]` to `starts[i + 1]`. */
export interface CopiedKeys {
  readonly prefix: string;
  readonly suffixes: Uint8Array;
  readonly starts: Int32Array;
}

/** A leaf has `liveKeys` live keys at every revision from `since` on. */
export interface Census {
  readonly liveKeys: number;
  readonly since: number;
}

/** A leaf takes 3.5 kB beside its suffixes, and an insertion moves half of its keys. */
export const LEAF_KEYS_MAX = 256;
/** Bytes of suffixes at which a leaf of long keys is full, once it has `LEAF_KEYS_MIN` of them. */
const LEAF_BYTES_MAX = 32 * 1024;
const LEAF_KEYS_MIN = 8;
/** Two such steps bring half a leaf to a full one. */
const GROWTH = 1.45;
const NO_BYTES = Buffer.alloc(0);

function sharedPrefix(left: string, right: string): string {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length++;
  return left.slice(0, length);
}
