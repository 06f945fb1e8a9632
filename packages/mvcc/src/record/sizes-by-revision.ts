import type { Revision } from "../types.ts";

/**
 * The size of each stored record, by revision. It is needed when a compaction deletes the record or
 * a long response announces its length; reading the record just for that would cost more than all
 * the other work. Takes about 8 bytes per record, in blocks:
 *
 *   firstMain 1000   offsets [0 1 1 2 5]   subs [0 0 1 0 0]   sizes [310 95 0 1200 88]
 *
 * stands for the revisions 1000.0, 1001.0, 1002.0 and 1005.0; `take` has removed 1001.1. A block
 * that is half empty is rewritten, and merged with the previous block if they fit.
 */
export class SizesByRevision {
  /** Ascending. */
  readonly #blocks: Block[] = [];

  /** Revisions come in ascending order. @param bytes above 0 */
  add(main: number, sub: number, bytes: number): void {
    let block = this.#blocks.at(-1);
    if (block === undefined || !block.takes(main)) {
      block = new Block(main, sub);
      this.#blocks.push(block);
    }
    block.add(main, sub, bytes);
  }

  /** 0 when there is none. */
  of(main: number, sub: number): number {
    return this.#blocks[this.#blockOf(main, sub)]?.of(main, sub) ?? 0;
  }

  /** How many there are in `[from, to)`. */
  count(from: Revision, to: Revision): number {
    let count = 0;
    const last = this.#blockOf(to.main, to.sub);
    for (let at = Math.max(0, this.#blockOf(from.main, from.sub)); at <= last; at++)
      count += this.#blocks[at]!.leftIn(from, to);
    return count;
  }

  /**
   * The main revision before which the records from `from` on reach `bytes`; infinity if they
   * don't.
   * @param weight.extraBytes are counted for each record beside its size
   */
  endOf(from: Revision, { bytes, extraBytes }: Weight): number {
    let left = bytes;
    let end = Number.POSITIVE_INFINITY;
    const add = (main: number, _sub: number, size: number): void => {
      if (left <= 0) return;
      left -= size + extraBytes;
      if (left <= 0) end = main + 1;
    };
    const first = Math.max(0, this.#blockOf(from.main, from.sub));
    for (let at = first; left > 0 && at < this.#blocks.length; at++) {
      this.#blocks[at]!.visit(add, from);
    }
    return end;
  }

  /** Forgets the size that it returns; 0 when there is none. */
  take(main: number, sub: number): number {
    const at = this.#blockOf(main, sub);
    if (at === -1) return 0;
    const block = this.#blocks[at]!;
    const bytes = block.take(main, sub);
    // The last one is still being filled.
    if (at < this.#blocks.length - 1 && 2 * block.left <= block.count) this.#shrink(at);
    return bytes;
  }

  /**
   * Visits one block's records up to revision `upTo`, in order: at most 4,096.
   * @param at 0, then what the last call returned @returns undefined at the end
   */
  visitBlock(
    at: number,
    upTo: number,
    visitor: (main: number, sub: number, bytes: number) => void,
  ): number | undefined {
    const block = this.#blocks[at];
    if (block === undefined || block.firstMain > upTo) return undefined;
    block.visit((main, sub, bytes) => {
      if (main <= upTo) visitor(main, sub, bytes);
    });
    return at + 1;
  }

  /** The last block that begins at or below the revision. */
  #blockOf(main: number, sub: number): number {
    let low = 0;
    let high = this.#blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { firstMain, firstSub } = this.#blocks[middle]!;
      if (firstMain < main || (firstMain === main && firstSub <= sub)) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #shrink(at: number): void {
    const block = this.#blocks[at]!;
    const before = this.#blocks[at - 1];
    if (block.left === 0) this.#blocks.splice(at, 1);
    else if (before !== undefined && before.left + block.left <= BLOCK_RECORDS / 2) {
      this.#blocks.splice(at - 1, 2, ...joined([before, block]));
    } else this.#blocks[at] = joined([block])[0]!;
  }
}

/** An amount of records, as `SizesByRevision.endOf` counts it. */
export interface Weight {
  readonly bytes: number;
  readonly extraBytes: number;
}

/** Holds 32 KiB while it is filled. */
const BLOCK_RECORDS = 4_096;
const OFFSET_MAX = 2 ** 32 - 1;

class Block {
  readonly firstMain: number;
  readonly firstSub: number;
  readonly #offsets: Uint32Array;
  /** Allocated only once a sub revision is not 0. */
  #subs: Uint32Array | undefined;
  /** 0 for what was taken. */
  readonly #sizes: Uint32Array;
  count = 0;
  /** How many of the `count` records have not been taken. */
  left = 0;

  constructor(firstMain: number, firstSub: number, capacity = BLOCK_RECORDS) {
    this.firstMain = firstMain;
    this.firstSub = firstSub;
    this.#offsets = new Uint32Array(capacity);
    this.#sizes = new Uint32Array(capacity);
  }

  takes(main: number): boolean {
    return this.count < this.#sizes.length && main - this.firstMain <= OFFSET_MAX;
  }

  add(main: number, sub: number, bytes: number): void {
    const at = this.count++;
    this.left++;
    this.#offsets[at] = main - this.firstMain;
    this.#sizes[at] = bytes;
    if (sub === 0) return;
    this.#subs ??= new Uint32Array(this.#sizes.length);
    this.#subs[at] = sub;
  }

  of(main: number, sub: number): number {
    const at = this.#indexOf(main, sub);
    return at === -1 ? 0 : this.#sizes[at]!;
  }

  take(main: number, sub: number): number {
    const at = this.#indexOf(main, sub);
    if (at === -1) return 0;
    const bytes = this.#sizes[at]!;
    this.#sizes[at] = 0;
    if (bytes !== 0) this.left--;
    return bytes;
  }

  leftIn(from: Revision, to: Revision): number {
    const start = this.#firstFrom(from.main, from.sub);
    const end = this.#firstFrom(to.main, to.sub);
    if (end - start === this.count) return this.left;
    let left = 0;
    for (let at = start; at < end; at++) if (this.#sizes[at] !== 0) left++;
    return left;
  }

  #indexOf(main: number, sub: number): number {
    const offset = main - this.firstMain;
    // In key order, each step of a bisection misses the CPU cache. Interpolation finds the record at
    // once if the block's revisions have equally many records.
    const near = Math.floor(((offset + 0.5) * this.count) / (this.#offsets[this.count - 1]! + 1));
    const guess = near < this.count ? near + sub - this.#subAt(near) : -1;
    if (this.#isAt(guess, offset, sub)) return guess;
    const at = this.#firstFrom(main, sub);
    return this.#isAt(at, offset, sub) ? at : -1;
  }

  #isAt(at: number, offset: number, sub: number): boolean {
    return at >= 0 && at < this.count && this.#offsets[at] === offset && this.#subAt(at) === sub;
  }

  /** The index of the first revision at or above this one; `count` if there is none. */
  #firstFrom(main: number, sub: number): number {
    const offset = main - this.firstMain;
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const there = this.#offsets[middle]!;
      if (there < offset || (there === offset && this.#subAt(middle) < sub)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Tells `visitor` what was not taken. */
  visit(visitor: (main: number, sub: number, bytes: number) => void, from?: Revision): void {
    for (
      let i = from === undefined ? 0 : this.#firstFrom(from.main, from.sub);
      i < this.count;
      i++
    ) {
      const bytes = this.#sizes[i]!;
      if (bytes !== 0) visitor(this.firstMain + this.#offsets[i]!, this.#subAt(i), bytes);
    }
  }

  #subAt(at: number): number {
    return this.#subs === undefined ? 0 : this.#subs[at]!;
  }
}

/** Merges what is left of adjacent blocks into one, unless their revisions are too far apart. */
function joined(blocks: readonly Block[]): Block[] {
  const result: Block[] = [];
  let left = 0;
  for (const block of blocks) left += block.left;
  for (const block of blocks) {
    block.visit((main, sub, bytes) => {
      let last = result.at(-1);
      if (last === undefined || !last.takes(main)) {
        last = new Block(main, sub, left);
        result.push(last);
      }
      last.add(main, sub, bytes);
      left--;
    });
  }
  return result;
}
