import { readSync } from "node:fs";
import { compareBytes } from "@kvorum/base";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import { LMDB_RUN_PAGES_MAX } from "../limits.ts";
import { type Bounds, type Child, childrenOf, type KeyRange } from "./branch-children.ts";
import { type LeafFile, leafRuns } from "./leaf-runs.ts";
import type { PageAt } from "./page-file.ts";
import {
  BIG_DATA,
  BRANCH,
  HEADER_BYTES,
  KIND,
  LEAF,
  NODE_BYTES,
  OVERFLOW,
  type Tree,
} from "./page-format.ts";
import { isLaterThan, nodeBytesOf, nodeCount, padded } from "./page-header.ts";

/** The file to scan. Its descriptor must stay open for reading until the scan ends. */
export interface TreeScanOptions extends LeafFile {
  readonly path: string;
  /**
   * The transaction that wrote the tree, or a later one. A page that claims to be newer is corrupt.
   */
  readonly transaction: bigint;
  /**
   * By default the scan also reads one page on each side of the range, because a corrupt branch key
   * could hide a record there. Set this to skip those pages if the caller can tolerate a missed
   * record.
   */
  readonly mayMiss?: boolean;
}

/**
 * Receives the records of a scan. The buffers that it gets are valid only until the next record.
 */
export interface RecordVisitor {
  /**
   * The buffer into which the scan reads leaf pages, of at least `leavesBytes`. The scan asks for
   * it before each read, so the visitor may replace it.
   */
  readonly window: Buffer;
  /** Whether the visitor holds enough records. The scan then yields before the next one. */
  readonly isFull: boolean;
  /** Receives a record that lies within its leaf. The key ends at `valueStart`. */
  inline(bytes: Buffer, keyStart: number, valueStart: number, valueEnd: number): void;
  /** Receives a record whose value is stored in overflow pages. */
  large(key: Buffer, value: Buffer): void;
}

/**
 * Reads one tree's records in key order straight from the file, a whole run of leaf pages at a
 * time. Reading through LMDB costs several times more per record. LMDB also reads through a memory
 * map, which counts towards the memory of the process. The caller must keep a transaction open, so
 * that LMDB doesn't reuse the pages.
 *
 * LMDB trusts its pages, but this scan doesn't. It checks page headers, the bounds and counts of
 * records, the order of keys, and that each key lies within the bounds that its branch gives.
 */
export class TreeScan {
  readonly #options: TreeScanOptions;
  readonly #depth: number;
  readonly #root: number | undefined;
  readonly #hasLargeValues: boolean;
  readonly #range: KeyRange;
  readonly #visitor: RecordVisitor;
  #entriesLeft: number;
  #leaves: Buffer;
  /** The same memory as a DataView, since a `Buffer` validates its arguments on each call. */
  #numbers: DataView;
  /** The buffer for large values, which is reused for each. */
  #value = Buffer.alloc(0);

  constructor(options: TreeScanOptions, tree: Tree, range: KeyRange, visitor: RecordVisitor) {
    this.#options = options;
    this.#depth = tree.depth;
    this.#root = tree.root;
    this.#hasLargeValues = tree.overflowPages > 0;
    this.#entriesLeft = tree.entries;
    this.#range = range;
    this.#visitor = visitor;
    this.#leaves = visitor.window;
    this.#numbers = viewOf(this.#leaves);
  }

  /**
   * Visits all records of the range. It yields after each run of leaf pages (at most
   * `LMDB_RUN_PAGES_MAX` pages) and whenever the visitor is full, so that the caller can pause the
   * scan.
   */
  *run(): Generator<void, void> {
    const root = this.#root;
    const bounds = { low: undefined, high: undefined };
    if (root !== undefined && this.#depth > 1) yield* this.#branch(root, 1, bounds);
    else if (root !== undefined) yield* this.#leafRun([{ number: root, ...bounds }]);
    // A corrupt reference may lead to an older copy of a page, which looks intact. So a full scan
    // also compares the number of records.
    const isAll = this.#range.start === undefined && this.#range.end === undefined;
    if (isAll && this.#entriesLeft !== 0) throw this.#corrupt(root ?? 0, "the number of records");
  }

  *#branch(number: number, level: number, bounds: Bounds): Generator<void, void> {
    const page = Buffer.allocUnsafe(this.#options.pageBytes);
    this.#read(page, number, 1);
    const children = this.#children(page, number, bounds);
    if (level + 1 < this.#depth) {
      for (const child of children) yield* this.#branch(child.number, level + 1, child);
      return;
    }
    const wanted = this.#hasLargeValues ? "values" : "leaves";
    for (const run of leafRuns(this.#options, children, wanted)) yield* this.#leafRun(run);
  }

  /**
   * Visits a run of contiguous leaves. It yields whenever the visitor is full, even within a leaf,
   * because the run's large or compressed values may total gigabytes.
   */
  *#leafRun(leaves: readonly Child[]): Generator<void, void> {
    const first = leaves[0]!.number;
    this.#readLeaves(first, leaves.length);
    for (const leaf of leaves) {
      const at = (leaf.number - first) * this.#options.pageBytes;
      for (let next = this.#leaf(at, leaf, 0); next !== undefined;) {
        yield;
        // During the yield, the visitor may have given its buffer away as part of a batch. So the
        // leaves are read again, into its current buffer.
        this.#readLeaves(first, leaves.length);
        next = this.#leaf(at, leaf, next);
      }
    }
    yield;
  }

  /** Checks a branch page, and returns the children that the scan must visit. */
  #children(page: Buffer, number: number, bounds: Bounds): readonly Child[] {
    const count = this.#checkHeader(page, 0, { number, kind: BRANCH });
    if (count < 2) throw this.#corrupt(number, "a branch");
    const numbers: number[] = [];
    const keys: Buffer[] = [];
    let nodeBytes = 0;
    for (let i = 0; i < count; i++) {
      const node = HEADER_BYTES + page.readUInt16LE(HEADER_BYTES + 2 * i);
      const keyStart = node + NODE_BYTES;
      const keyEnd = keyStart <= page.length ? keyStart + page.readUInt16LE(node + 6) : Infinity;
      if (keyEnd > page.length) throw this.#corrupt(number, "a branch");
      numbers.push(page.readUInt32LE(node) + page.readUInt16LE(node + 4) * 2 ** 32);
      keys.push(page.subarray(keyStart, keyEnd));
      nodeBytes += padded(keyEnd - node);
    }
    this.#checkNodeBytes(number, { bytes: page, at: 0 }, nodeBytes);
    const children: Child[] = [];
    for (let i = 0; i < count; i++) {
      // A branch's first key is unused. Its first child holds all keys below the second key.
      const low = i === 0 ? bounds.low : keys[i];
      const high = i + 1 < count ? keys[i + 1] : bounds.high;
      if (low && high && compareBytes(low, high) >= 0) throw this.#corrupt(number, ORDER);
      children.push({ number: numbers[i]!, low, high });
    }
    return childrenOf(this.#range, children, this.#options.mayMiss ? 0 : 1);
  }

  /**
   * Checks the leaf at the offset `at` of `#leaves`, and visits its records from number `from` on.
   * @returns the number of the next record, if the visitor became full before the leaf's end
   */
  #leaf(at: number, { number, low, high }: Child, from: number): number | undefined {
    const bytes = this.#leaves;
    const numbers = this.#numbers;
    const count = this.#checkHeader(bytes, at, { number, kind: LEAF });
    const pageEnd = at + this.#options.pageBytes;
    const { start, end } = this.#range;
    // Only the first and the last leaf can hold keys outside the range.
    const cutsLow = start !== undefined && (low === undefined || compareBytes(low, start) < 0);
    const cutsHigh = end !== undefined && (high === undefined || compareBytes(high, end) > 0);
    let previous = -1;
    let nodeBytes = 0;
    for (let i = 0; i < count; i++) {
      const node = at + HEADER_BYTES + numbers.getUint16(at + HEADER_BYTES + 2 * i, true);
      const keyStart = node + NODE_BYTES;
      if (keyStart > pageEnd) throw this.#corrupt(number, "a record");
      const keyEnd = keyStart + numbers.getUint16(node + 6, true);
      const dataBytes = numbers.getUint32(node, true);
      const flags = numbers.getUint16(node + 4, true);
      const stored = flags === BIG_DATA ? HEADER_BYTES : dataBytes;
      if ((flags & ~BIG_DATA) !== 0 || keyEnd === keyStart || keyEnd + stored > pageEnd) {
        throw this.#corrupt(number, "a record");
      }
      const rises =
        previous < 0
          ? low === undefined || compareKey(bytes, keyStart, keyEnd, low) >= 0
          : this.#rises(previous, node);
      if (!rises) throw this.#corrupt(number, ORDER);
      previous = node;
      nodeBytes += padded(keyEnd + stored - node);
      if (i < from || (cutsLow && compareKey(bytes, keyStart, keyEnd, start) < 0)) continue;
      if (cutsHigh && compareKey(bytes, keyStart, keyEnd, end) >= 0) continue;
      if (this.#visitor.isFull) return i;
      if (flags === 0) this.#visitor.inline(bytes, keyStart, keyEnd, keyEnd + dataBytes);
      else this.#large(number, bytes.subarray(keyStart, keyEnd), { bytes, keyEnd, dataBytes });
    }
    this.#checkNodeBytes(number, { bytes, at }, nodeBytes);
    this.#entriesLeft -= count;
    if (high !== undefined && previous >= 0) {
      const lastStart = previous + NODE_BYTES;
      const lastEnd = lastStart + numbers.getUint16(previous + 6, true);
      if (compareKey(bytes, lastStart, lastEnd, high) >= 0) throw this.#corrupt(number, ORDER);
    }
    return undefined;
  }

  /**
   * Whether the key of the node at `node` is greater than that of the node at `previous`. Both are
   * offsets in `#leaves`. It compares in JavaScript, because for short keys a native call costs
   * more.
   */
  #rises(previous: number, node: number): boolean {
    const bytes = this.#leaves;
    let left = previous + NODE_BYTES;
    let right = node + NODE_BYTES;
    const leftEnd = left + this.#numbers.getUint16(previous + 6, true);
    const rightEnd = right + this.#numbers.getUint16(node + 6, true);
    while (left < leftEnd && right < rightEnd) {
      const difference = bytes[right++]! - bytes[left++]!;
      if (difference !== 0) return difference > 0;
    }
    return right < rightEnd;
  }

  #large(
    number: number,
    key: Buffer,
    at: { readonly bytes: Buffer; readonly keyEnd: number; readonly dataBytes: number },
  ): void {
    const { pageBytes } = this.#options;
    const first = Number(at.bytes.readBigUInt64LE(at.keyEnd));
    const pages = Math.ceil((at.dataBytes + HEADER_BYTES) / pageBytes);
    const heldPages = Number(at.bytes.readBigUInt64LE(at.keyEnd + 16));
    if (heldPages < pages) throw this.#corrupt(number, "a large record");
    const length = pages * pageBytes;
    if (this.#value.length < length) this.#value = Buffer.allocUnsafeSlow(length);
    const bytes = this.#value;
    this.#read(bytes, first, pages);
    const isWhole =
      bytes.readBigUInt64LE(0) === BigInt(first) &&
      (bytes.readUInt16LE(18) & KIND) === OVERFLOW &&
      !isLaterThan({ bytes, at: 0 }, this.#options.transaction) &&
      // A wrong count here would make LMDB free the wrong pages when the record is deleted.
      bytes.readUInt32LE(20) === heldPages;
    if (!isWhole) throw this.#corrupt(first, "a large record");
    this.#visitor.large(key, bytes.subarray(HEADER_BYTES, HEADER_BYTES + at.dataBytes));
  }

  /**
   * Checks a page's header.
   * @returns the number of its records or children
   */
  #checkHeader(
    bytes: Buffer,
    at: number,
    { number, kind }: { readonly number: number; readonly kind: number },
  ): number {
    const { pageBytes, transaction } = this.#options;
    const count = nodeCount({ bytes, at }, { number, kind, pageBytes, transaction });
    if (count === undefined) throw this.#corrupt(number, "a page");
    return count;
  }

  /** Checks that the sizes of a page's nodes add up to what its header says. */
  #checkNodeBytes(number: number, page: PageAt, nodeBytes: number): void {
    if (nodeBytes !== nodeBytesOf(page, this.#options.pageBytes))
      throw this.#corrupt(number, "a page");
  }

  #readLeaves(page: number, count: number): void {
    const { window } = this.#visitor;
    if (window !== this.#leaves) {
      this.#leaves = window;
      this.#numbers = viewOf(window);
    }
    this.#read(window, page, count);
  }

  #read(target: Buffer, page: number, count: number): void {
    const { descriptor, pageBytes } = this.#options;
    const length = count * pageBytes;
    if (page < 2 || page > PAGE_NUMBER_MAX) {
      throw this.#corrupt(page, "a reference to a page outside the file");
    }
    const read = readSync(descriptor, target, 0, length, page * pageBytes);
    if (read < length) throw this.#corrupt(page, "a reference to a page outside the file");
  }

  #corrupt(page: number, what: string): Error {
    return corruptPage(this.#options.path, page, what);
  }
}

const ORDER = "the order of keys";
const PAGE_NUMBER_MAX = 2 ** 40;

/** The size of a buffer that holds the longest run of leaf pages. */
export function leavesBytes(pageBytes: number): number {
  return LMDB_RUN_PAGES_MAX * pageBytes;
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Compares the key at [start, end) with `key`, like `Buffer.compare` but without a native call. */
function compareKey(bytes: Buffer, start: number, end: number, key: Buffer): number {
  const common = Math.min(end - start, key.length);
  for (let i = 0; i < common; i++) {
    const difference = bytes[start + i]! - key[i]!;
    if (difference !== 0) return difference;
  }
  return end - start - key.length;
}
