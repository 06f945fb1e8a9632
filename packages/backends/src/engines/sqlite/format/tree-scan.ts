import { CellReader } from "./cell-reader.ts";
import { compareKeys, type KeyPlace } from "./compare-keys.ts";
import { PageCheck } from "./page-check.ts";
import type { PageFile } from "./page-file.ts";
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
} from "./page-format.ts";

export interface KeyRange {
  /** `start` is inclusive and `end` exclusive; undefined means no bound. */
  readonly start: Buffer | undefined;
  readonly end: Buffer | undefined;
}

export interface RecordVisitor {
  /**
   * A buffer of `leavesBytes` to read leaf pages into. The scan asks for it again before each read.
   */
  readonly window: Buffer;
  /** The visitor holds enough records, so the step should end before the next record of a leaf. */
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

/** A key with its value, or with the id of its large value. */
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
  /** The branch pages on the current path, from the root down to the leaf's parent. */
  readonly #branches: Branch[] = [];
  /** The number of branch levels above the leaves. Undefined until a leaf has been reached. */
  #depth: number | undefined;
  #leaves: Buffer;
  /** The next leaf page. */
  #leaf: number | undefined;
  /** How many records of that leaf have been visited. */
  #visited = 0;
  /** `#leaves` holds `#leafCount` pages, from this page number on. */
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
   * Reads the next run of leaves, and visits their records and the branch records between them. It
   * stops early if the visitor is full, because their large values may total gigabytes.
   * @returns false if the range has ended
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

  /** Visits the branch record that follows the finished leaf, and descends to the next leaf. */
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

  /** @returns false if the visitor became full before the leaf's end */
  #visitLeaf(number: number, depth: number): boolean {
    const bytes = this.#leaves;
    const at = (number - this.#firstLeaf) * this.#pages.pageBytes;
    const count = this.#check.count(bytes, at, { kind: LEAF, number });
    // Only the root of an empty tree may have no cells.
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

  /**
   * Stops within a leaf. Its buffer is handed out with a batch, so the next step reads it again.
   */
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

  /**
   * Reads a page into the path at `level`. All leaves have the same depth, so the level gives its
   * kind.
   */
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

  /** Checks a branch page, and prefetches its children if they are scattered. */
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
   * Ends the scan at the first record beyond the range. A corrupt reference to a later page would
   * end it too early, so the record is compared with the keys of its ancestors.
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

/** The most bytes of leaf pages that one read returns. */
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
/** The most levels of a tree. Source: SQLite's own limit. */
const DEPTH_MAX = 20;
