import { CellReader } from "./cell-reader.js";
import { compareKeys, type KeyPlace } from "./compare-keys.js";
import { PageCheck } from "./page-check.js";
import type { PageFile } from "./page-file.js";
import {
  BRANCH,
  BRANCH_HEADER_BYTES,
  CHILD_BYTES,
  LAST_CHILD_AT,
  LEAF,
  LEAF_HEADER_BYTES,
  LocalSizes,
  readUint16,
  readUint32,
} from "./page-format.js";

export interface KeyRange {
  /** Inclusive and exclusive; undefined means no bound. */
  readonly start: Buffer | undefined;
  readonly end: Buffer | undefined;
}

export interface RecordVisitor {
  /** Memory of `leavesBytes`, to read leaf pages to; asked for whenever others were visited. */
  readonly window: Buffer;
  /** It holds enough: the step should end before the next record of a leaf. */
  readonly isFull: boolean;
  /** Takes a record, whose value and checksum follow its key; valid until the next record. */
  record(bytes: Buffer, keyStart: number, valueStart: number, storedEnd: number): void;
  /** Takes a key whose value is stored separately under `valueId`, or throws. */
  reference(key: KeyPlace, valueId: number): void;
  /**
   * Throws unless a record next to the range is intact: corruption may have moved its key there.
   */
  check(record: StoredCell): void;
}

/** A key with its value, or else the id of that. */
export type StoredCell = KeyPlace & Pick<CellReader, "storedEnd" | "valueId">;

/**
 * Reads one table's records in key order straight from its pages, a whole run of leaves per call.
 * Going through SQLite costs several times more per record. It checks page numbers and kinds,
 * record bounds, key order, and the record on each side of the range. The order check also ends any
 * cycle: a page that is visited again yields no higher key.
 */
export class TreeScan {
  readonly #pages: PageFile;
  readonly #root: number;
  readonly #start: KeyPlace | undefined;
  readonly #end: KeyPlace | undefined;
  readonly #visitor: RecordVisitor;
  readonly #usableBytes: number;
  readonly #cell: CellReader;
  readonly #check: PageCheck;
  /** From the root to the page above the leaf. */
  readonly #branches: Branch[] = [];
  /** Branches above each leaf; known with the first one. */
  #depth: number | undefined;
  #leaves: Buffer;
  /** The next leaf page. */
  #leaf: number | undefined;
  /** Its records that were visited. */
  #visited = 0;
  /** The pages that `#leaves` holds. */
  #firstLeaf = 0;
  #leafCount = 0;
  /** The previous key. It is in a branch or a copy whenever `#leaves` is refilled. */
  readonly #previous = { bytes: NO_BYTES, keyStart: 0, valueStart: 0 };
  /** A copy of the last record before the range, until it is checked. */
  #skipped: StoredCell | undefined;
  #isFirst = true;
  #isAtStart: boolean;
  #ended = false;

  constructor(
    pages: PageFile,
    root: number,
    { range, visitor }: { readonly range: KeyRange; readonly visitor: RecordVisitor },
  ) {
    this.#pages = pages;
    this.#root = root;
    this.#start = range.start && placeOf(range.start);
    this.#end = range.end && placeOf(range.end);
    this.#visitor = visitor;
    this.#isAtStart = range.start !== undefined;
    this.#leaves = visitor.window;
    this.#usableBytes = pages.usableBytes;
    const sizes = new LocalSizes(this.#usableBytes);
    this.#cell = new CellReader(pages, sizes);
    this.#check = new PageCheck(pages, sizes);
  }

  /**
   * Visits the records of the next leaf pages that are read in one go, and those behind them in
   * branches, or as many as the visitor takes: their large values may come to gigabytes.
   * @returns false when these were the last
   * @throws BackendError "CORRUPT"
   */
  step(): boolean {
    this.#leaf ??= this.#seek();
    this.#readLeaves(this.#leaf, this.#branches[this.#depth! - 1]);
    while (this.#leaf !== undefined && this.#isRead(this.#leaf)) {
      if (!this.#visitLeaf(this.#leaf, this.#depth!)) break;
      this.#leaf = this.#ended ? undefined : this.#next();
    }
    if (this.#ended) this.#checkSkipped();
    return !this.#ended;
  }

  #isRead(leaf: number): boolean {
    return leaf >= this.#firstLeaf && leaf < this.#firstLeaf + this.#leafCount;
  }

  /** Goes down to the leaf in which the range begins. */
  #seek(): number {
    let number = this.#root;
    for (let level = 0; level < DEPTH_MAX; level++) {
      const branch = this.#readBranch(level, number);
      if (branch.bytes[0] === LEAF) {
        this.#depth = level;
        return number;
      }
      this.#enter(branch);
      const start = this.#start;
      while (start !== undefined && branch.index < branch.count) {
        this.#readCellOf(branch);
        if (compareKeys(this.#cell, start) >= 0) break;
        this.#keepKey();
        this.#skipped = copyOf(this.#cell);
        branch.index++;
      }
      number = this.#childOf(branch, branch.index);
    }
    throw this.#pages.corrupt(number, "the depth of a tree");
  }

  /** Visits the record behind the last leaf, and goes down to the next one. */
  #next(): number | undefined {
    let level = this.#depth! - 1;
    while (level >= 0 && this.#branches[level]!.index === this.#branches[level]!.count) level--;
    if (level < 0) {
      this.#ended = true;
      return undefined;
    }
    const branch = this.#branches[level]!;
    this.#readCellOf(branch);
    this.#visitCell(branch.number);
    if (this.#ended) return undefined;
    branch.index++;
    let number = this.#childOf(branch, branch.index);
    while (++level < this.#depth!) {
      const below = this.#readBranch(level, number);
      this.#enter(below);
      number = this.#childOf(below, 0);
    }
    return number;
  }

  /** @returns false when the visitor was full before the end */
  #visitLeaf(number: number, depth: number): boolean {
    const bytes = this.#leaves;
    const at = (number - this.#firstLeaf) * this.#pages.pageBytes;
    const count = this.#check.count(bytes, at, { kind: LEAF, number });
    // Only a tree without records has a page without any.
    if (count === 0 && depth > 0) throw this.#pages.corrupt(number, "an empty page");
    const pageEnd = at + this.#usableBytes;
    for (let i = this.#visited; i < count && !this.#ended; i++) {
      if (this.#visitor.isFull) {
        this.#stopAt(i);
        return false;
      }
      const cell = at + readUint16(bytes, at + LEAF_HEADER_BYTES + 2 * i);
      this.#cell.read(bytes, cell, { pageEnd, number });
      this.#visitCell(number);
    }
    this.#visited = 0;
    if (depth === 0) this.#ended = true;
    return true;
  }

  /** The leaves go with a batch, and the next step reads them again. */
  #stopAt(record: number): void {
    const { bytes, keyStart, valueStart } = this.#previous;
    Object.assign(this.#previous, placeOf(Buffer.from(bytes.subarray(keyStart, valueStart))));
    this.#visited = record;
  }

  /** Reads a leaf together with those that follow it both in the tree and in the file. */
  #readLeaves(number: number, above: Branch | undefined): void {
    let count = 1;
    if (above !== undefined) {
      const countMax = Math.min(RUN_PAGES_MAX, above.count - above.index + 1);
      while (count < countMax && this.#childOf(above, above.index + count) === number + count) {
        count++;
      }
    }
    this.#leafCount = 0;
    this.#leaves = this.#visitor.window;
    this.#pages.read(this.#leaves, number, count);
    this.#firstLeaf = number;
    this.#leafCount = count;
  }

  /** Its position says what it is: all leaves have as many branches above them. */
  #readBranch(level: number, number: number): Branch {
    this.#branches[level] ??= {
      bytes: Buffer.allocUnsafeSlow(this.#pages.pageBytes),
      number,
      count: 0,
      index: 0,
    };
    const branch = this.#branches[level];
    this.#pages.read(branch.bytes, number, 1);
    branch.number = number;
    branch.index = 0;
    return branch;
  }

  /** Checks it, and has its children fetched. */
  #enter(branch: Branch): void {
    const { bytes, number } = branch;
    branch.count = this.#check.count(bytes, 0, { kind: BRANCH, number });
    if (branch.count === 0) throw this.#pages.corrupt(number, "an empty page");
    const children = Array.from({ length: branch.count + 1 }, (_, i) => this.#childOf(branch, i));
    if (this.#pages.areScattered(children)) this.#pages.fetch(children);
  }

  #childOf({ bytes, count }: Branch, index: number): number {
    return readUint32(bytes, index === count ? LAST_CHILD_AT : cellAt(bytes, index));
  }

  /** Reads the cell of the branch's record at `index`. */
  #readCellOf({ bytes, number, index }: Branch): void {
    const at = cellAt(bytes, index) + CHILD_BYTES;
    this.#cell.read(bytes, at, { pageEnd: this.#usableBytes, number });
  }

  #visitCell(number: number): void {
    const cell = this.#cell;
    if (!this.#isFirst && compareKeys(this.#previous, cell) >= 0) {
      throw this.#pages.corrupt(number, ORDER);
    }
    this.#keepKey();
    if (this.#isAtStart && compareKeys(cell, this.#start!) < 0) {
      this.#skipped = copyOf(cell);
      return;
    }
    if (this.#isAtStart) this.#checkSkipped();
    this.#isAtStart = false;
    if (this.#end !== undefined && compareKeys(cell, this.#end) >= 0)
      this.#endAt(copyOf(cell), number);
    else if (cell.valueId !== 0) this.#visitor.reference(cell, cell.valueId);
    else this.#visitor.record(cell.bytes, cell.keyStart, cell.valueStart, cell.storedEnd);
  }

  #checkSkipped(): void {
    if (this.#skipped !== undefined) this.#visitor.check(this.#skipped);
    this.#skipped = undefined;
  }

  /**
   * A corrupt reference to a later page would end the range early; the ancestors' keys reveal it.
   */
  #endAt(record: StoredCell, number: number): void {
    this.#visitor.check(record);
    for (const branch of this.#branches.slice(0, this.#depth)) {
      if (branch.number === number) break;
      if (branch.index === branch.count) continue;
      this.#readCellOf(branch);
      if (compareKeys(record, this.#cell) >= 0) throw this.#pages.corrupt(number, ORDER);
    }
    this.#ended = true;
  }

  #keepKey(): void {
    const { bytes, keyStart, valueStart } = this.#cell;
    this.#previous.bytes = bytes;
    this.#previous.keyStart = keyStart;
    this.#previous.valueStart = valueStart;
    this.#isFirst = false;
    this.#cell.keep();
  }
}

/** What is read of leaf pages in one go. */
export function leavesBytes(pageBytes: number): number {
  return RUN_PAGES_MAX * pageBytes;
}

function copyOf({ bytes, keyStart, valueStart, storedEnd, valueId }: StoredCell): StoredCell {
  const copy = Buffer.from(bytes.subarray(keyStart, valueId === 0 ? storedEnd : valueStart));
  return {
    bytes: copy,
    keyStart: 0,
    valueStart: valueStart - keyStart,
    storedEnd: copy.length,
    valueId,
  };
}

function placeOf(key: Buffer): KeyPlace {
  return { bytes: key, keyStart: 0, valueStart: key.length };
}

interface Branch {
  readonly bytes: Buffer;
  number: number;
  /** The number of records; there is one more child. */
  count: number;
  /** The index of the child visited last, and so of the record after it. */
  index: number;
}

function cellAt(branch: Buffer, index: number): number {
  return readUint16(branch, BRANCH_HEADER_BYTES + 2 * index);
}

const ORDER = "the order of keys";
const NO_BYTES: Buffer = Buffer.alloc(0);
/** Leaf pages that are read in one go: 256 KiB at 4 KiB a page. */
const RUN_PAGES_MAX = 64;
/** Source: SQLite's own limit. */
const DEPTH_MAX = 20;
