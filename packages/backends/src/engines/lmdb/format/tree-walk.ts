import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import { type Bounds, type Child, childrenOf, type KeyRange } from "./branch-children.ts";
import { leafRuns } from "./leaf-runs.ts";
import { type PageAt, PageFile } from "./page-file.ts";
import {
  BIG_DATA,
  BRANCH,
  HEADER_BYTES,
  LEAF,
  NODE_BYTES,
  readTree,
  TABLE,
  TREE_BYTES,
  type Tree,
} from "./page-format.ts";
import { nodeBytesOf, nodeCount, padded } from "./page-header.ts";
import type { TreeScanOptions } from "./tree-scan.ts";

/** A named table. The main tree has one record for each. */
export interface Table {
  readonly name: string;
  readonly tree: Tree;
}

export interface TreeWalkOptions extends TreeScanOptions {
  readonly lastPage: number;
}

/**
 * Walks the trees of one file, and throws at the first deviation from LMDB's format.
 *
 *     leaf node = data length (4) | flags (2) | key length (2) | key | data
 *     branch node = child's page number (6) | key length (2) | key
 *     data in overflow pages = first page (8) | transaction (8) | pages (8)
 *     overflow page header = number (8) | transaction (8) | pad (2) | flags (2) | pages (4)
 */
export class TreeWalk {
  readonly #options: TreeWalkOptions;
  readonly #file: PageFile;
  readonly #pages: number;
  readonly #seen = new PageSet();
  #found = { branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };
  #tables: Table[] = [];
  #depth = 0;
  #hasIntegerKeys = false;
  /** Set while only a range of the tree is walked. */
  #range: KeyRange | undefined;

  constructor(options: TreeWalkOptions) {
    this.#options = options;
    const { descriptor, pageBytes, lastPage } = options;
    this.#file = new PageFile(descriptor, pageBytes);
    // The file may end before `lastPage` if its last pages are free, so its size is the limit.
    this.#pages = Math.floor(this.#file.sizeBytes / pageBytes);
    if (lastPage > 2 ** 40) throw this.#corrupt(0, "the number of pages");
  }

  /** Checks one tree and returns the tables that its records name. */
  tree(tree: Tree, options: { readonly hasIntegerKeys?: boolean } = {}): readonly Table[] {
    const steps = this.steps(tree, options);
    for (;;) {
      const step = steps.next();
      if (step.done) return step.value;
    }
  }

  /** Checks only the pages of a range. The tree's counts can't be compared then. */
  range(tree: Tree, range: KeyRange): void {
    this.#range = range;
    this.tree(tree);
    this.#range = undefined;
  }

  /**
   * As `tree`, but yields after about every hundred pages. Only one tree may be walked at a time.
   */
  *steps(
    tree: Tree,
    options: { readonly hasIntegerKeys?: boolean } = {},
  ): Generator<void, readonly Table[]> {
    this.#found = { branchPages: 0, leafPages: 0, overflowPages: 0, entries: 0 };
    this.#tables = [];
    this.#depth = tree.depth;
    this.#hasIntegerKeys = options.hasIntegerKeys ?? false;
    if (tree.root !== undefined) {
      const root = { number: tree.root, low: undefined, high: undefined };
      if (tree.depth === 1) this.#leafRun([root]);
      else yield* this.#branchPage(root, 1);
    }
    if (this.#range !== undefined) return this.#tables;
    for (const count of ["branchPages", "leafPages", "overflowPages", "entries"] as const) {
      if (this.#found[count] !== tree[count]) {
        throw this.#corrupt(tree.root ?? 0, `a tree, which has other ${count} than it says`);
      }
    }
    return this.#tables;
  }

  *#branchPage(branch: Child, level: number): Generator<void, void> {
    // This limit on the depth ends the walk even if the branches are corrupt.
    if (level >= this.#depth) throw this.#corrupt(branch.number, "a branch");
    const all = this.#branch(branch);
    const children = this.#range === undefined ? all : childrenOf(this.#range, all, 1);
    if (level + 1 === this.#depth) {
      for (const run of leafRuns(this.#options, children, "leaves")) this.#leafRun(run);
      yield;
      return;
    }
    for (const child of children) yield* this.#branchPage(child, level + 1);
  }

  #leafRun(leaves: readonly Child[]): void {
    const runEnd = leaves.at(-1)!.number + 1;
    for (const leaf of leaves) {
      const { page, count } = this.#page(leaf.number, { kind: LEAF, runEnd });
      this.#leaf(leaf.number, page, count, leaf);
    }
  }

  #page(
    number: number,
    { kind, runEnd }: { readonly kind: number; readonly runEnd?: number },
  ): { readonly page: PageAt; readonly count: number } {
    this.#visit(number, 1);
    const page = this.#file.page(number, runEnd);
    const { pageBytes, transaction } = this.#options;
    const count = nodeCount(page, { number, kind, pageBytes, transaction });
    if (count === undefined) throw this.#corrupt(number, "a page");
    return { page, count };
  }

  #leaf(number: number, { bytes, at }: PageAt, count: number, bounds: Bounds): void {
    this.#found.leafPages++;
    this.#found.entries += count;
    const end = at + this.#options.pageBytes;
    let previous = -1;
    let nodeBytes = 0;
    for (let i = 0; i < count; i++) {
      const node = at + HEADER_BYTES + bytes.readUInt16LE(at + HEADER_BYTES + 2 * i);
      const keyStart = node + NODE_BYTES;
      if (keyStart > end) throw this.#corrupt(number, "a record");
      const data = keyStart + bytes.readUInt16LE(node + 6);
      const dataBytes = bytes.readUInt32LE(node);
      const flags = bytes.readUInt16LE(node + 4);
      const stored = flags & BIG_DATA ? HEADER_BYTES : dataBytes;
      if (flags > (BIG_DATA | TABLE) || data === keyStart || data + stored > end) {
        throw this.#corrupt(number, "a record");
      }
      if (!this.#hasIntegerKeys) {
        this.#checkOrder(number, bytes, { previous, keyStart, keyEnd: data });
        if (i === 0 && isBelow(bytes, keyStart, data, bounds.low)) throw this.#outside(number);
        if (i === count - 1 && !isBelowOrUnbounded(bytes, keyStart, data, bounds.high)) {
          throw this.#outside(number);
        }
      }
      previous = node;
      nodeBytes += padded(data + stored - node);
      if (flags & BIG_DATA) this.#overflow(number, bytes, data, dataBytes);
      if (flags & TABLE) {
        if (dataBytes !== TREE_BYTES) throw this.#corrupt(number, "the record of a table");
        // lmdb-js stores a table's name with a terminating zero byte.
        const name = bytes.latin1Slice(keyStart, data).replace("\0", "");
        this.#tables.push({ name, tree: readTree(bytes, data) });
      }
    }
    this.#checkNodeBytes(number, { bytes, at }, nodeBytes);
  }

  #branch({ number, ...bounds }: Child): Child[] {
    const { page, count } = this.#page(number, { kind: BRANCH });
    const { bytes, at } = page;
    this.#found.branchPages++;
    const end = at + this.#options.pageBytes;
    const numbers: number[] = [];
    const keys: Buffer[] = [];
    let nodeBytes = 0;
    for (let i = 0; i < count; i++) {
      const node = at + HEADER_BYTES + bytes.readUInt16LE(at + HEADER_BYTES + 2 * i);
      const keyStart = node + NODE_BYTES;
      const keyEnd = keyStart <= end ? keyStart + bytes.readUInt16LE(node + 6) : end + 1;
      if (keyEnd > end) throw this.#corrupt(number, "a branch");
      nodeBytes += padded(keyEnd - node);
      numbers.push(bytes.readUInt32LE(node) + bytes.readUInt16LE(node + 4) * 2 ** 32);
      // The key is copied, because the buffer is reused for the child pages.
      keys.push(Buffer.from(bytes.subarray(keyStart, keyEnd)));
    }
    if (count < 2) throw this.#corrupt(number, "a branch");
    this.#checkNodeBytes(number, page, nodeBytes);
    return numbers.map((child, i) => {
      // A branch's first key is unused. Its first child holds all keys below the second key.
      const low = i === 0 ? bounds.low : keys[i];
      const high = i + 1 < count ? keys[i + 1] : bounds.high;
      if (!this.#hasIntegerKeys && low && high && low.compare(high) >= 0) {
        throw this.#outside(number);
      }
      return { number: child, low, high };
    });
  }

  /** Checks that the sizes of a page's nodes add up to what its header says. */
  #checkNodeBytes(number: number, page: PageAt, nodeBytes: number): void {
    if (nodeBytes !== nodeBytesOf(page, this.#options.pageBytes))
      throw this.#corrupt(number, "a page");
  }

  #overflow(number: number, bytes: Buffer, data: number, dataBytes: number): void {
    const first = Number(bytes.readBigUInt64LE(data));
    const pages = Number(bytes.readBigUInt64LE(data + 16));
    // A value may hold more pages than it needs, if one commit first put a longer value there.
    const least = Math.ceil((dataBytes + HEADER_BYTES) / this.#options.pageBytes);
    if (pages < least) throw this.#corrupt(number, "a large record");
    this.#found.overflowPages += pages;
    this.#visit(first, pages);
  }

  #checkOrder(
    number: number,
    bytes: Buffer,
    { previous, keyStart, keyEnd }: { previous: number; keyStart: number; keyEnd: number },
  ): void {
    if (previous < 0) return;
    const start = previous + NODE_BYTES;
    const end = start + bytes.readUInt16LE(previous + 6);
    if (bytes.compare(bytes, keyStart, keyEnd, start, end) >= 0) throw this.#outside(number);
  }

  /** Checks that these pages lie within the file, and that no other reference leads to them. */
  #visit(first: number, pages: number): void {
    if (first < 2 || first + pages > this.#pages) {
      throw this.#corrupt(first, "a reference to a page outside the file");
    }
    for (let page = first; page < first + pages; page++) {
      if (!this.#seen.add(page)) throw this.#corrupt(page, "a second reference to a page");
    }
  }

  #outside(number: number): Error {
    return this.#corrupt(number, "the order of keys");
  }

  #corrupt(number: number, what: string): Error {
    return corruptPage(this.#options.path, number, what);
  }
}

function isBelow(bytes: Buffer, start: number, end: number, bound: Buffer | undefined): boolean {
  return bound !== undefined && bytes.compare(bound, 0, bound.length, start, end) < 0;
}

function isBelowOrUnbounded(
  bytes: Buffer,
  start: number,
  end: number,
  bound: Buffer | undefined,
): boolean {
  return bound === undefined || isBelow(bytes, start, end, bound);
}

/** How many pages one bitmap covers. */
const PART_PAGES = 1 << 15;

/**
 * A set of page numbers. It allocates bitmaps only for the parts of the file that it has pages in.
 * Most walks see one page, and a bitmap for a whole 100 GB file would cost them 5 ms.
 */
export class PageSet {
  readonly #parts = new Map<number, Uint8Array>();

  /** @returns false if the page was already in the set */
  add(page: number): boolean {
    const number = Math.floor(page / PART_PAGES);
    let part = this.#parts.get(number);
    if (part === undefined) {
      part = new Uint8Array(PART_PAGES >> 3);
      this.#parts.set(number, part);
    }
    const place = page - number * PART_PAGES;
    const before = part[place >> 3]!;
    part[place >> 3] = before | (1 << (place & 7));
    return part[place >> 3] !== before;
  }
}
