import { SQLITE_VALUE_LEAVES_AHEAD } from "../limits.ts";
import type { KeyPlace } from "./compare-keys.ts";
import { OverflowPages } from "./overflow-pages.ts";
import type { PageFile } from "./page-file.ts";
import {
  BLOB_KIND,
  BRANCH_HEADER_BYTES,
  CELL_COUNT_AT,
  CHILD_BYTES,
  LAST_CHILD_AT,
  LEAF_CELL_BYTES,
  LEAF_HEADER_BYTES,
  LocalSizes,
  OVERFLOW_HEADER_BYTES,
  readUint16,
  readUint32,
  VALUES_BRANCH,
  VALUES_LEAF,
} from "./page-format.ts";
import { fetchValues } from "./prefetch-values.ts";
import { ID_DIGITS_MAX, readVarint, varintBytes } from "./varint.ts";

/**
 * Finds large values by id. Ids mostly ascend with the keys of a scan, so the last page read at
 * each level stays in memory. Only bounds are checked: a missing value is noticed anyway, and a
 * wrong one fails its checksum.
 */
export class LargeValues {
  readonly #pages: PageFile;
  readonly #root: number;
  readonly #sizes: LocalSizes;
  readonly #overflow: OverflowPages;
  /** The page that was last read at each level, from the root down to a leaf. */
  readonly #levels: Page[] = [];
  /** The number of branch levels above the leaves. Undefined until a leaf has been reached. */
  #depth: number | undefined;
  #memory: Buffer = Buffer.alloc(0);

  constructor(pages: PageFile, root: number) {
    const { usableBytes } = pages;
    this.#pages = pages;
    this.#root = root;
    this.#sizes = new LocalSizes(usableBytes, usableBytes - LEAF_CELL_BYTES);
    this.#overflow = new OverflowPages(pages);
  }

  /**
   * Returns the key, followed by the value with this id and its checksum. The bytes are valid until
   * the next call.
   * @throws BackendError "CORRUPT"
   */
  read(id: number, { bytes, keyStart, valueStart }: KeyPlace): Buffer {
    const leaf = this.#leafOf(id);
    const cell = this.#find(leaf, id);
    const payloadBytes = readVarint(leaf.bytes, cell);
    const start = cell + varintBytes(payloadBytes) + varintBytes(id);
    const valueAt = start + headerOf(leaf.bytes, start, payloadBytes);
    const localEnd = start + this.#sizes.of(payloadBytes);
    const isWhole = start + payloadBytes === localEnd;
    const cellEnd = isWhole ? localEnd : localEnd + OVERFLOW_HEADER_BYTES;
    const { usableBytes } = this.#sizes;
    const isCell = cellEnd <= usableBytes && valueAt <= localEnd;
    if (!isCell || payloadBytes > this.#pages.pageCount * usableBytes) throw this.#corrupt(leaf);
    const keyBytes = valueStart - keyStart;
    const record = this.#take(keyBytes + payloadBytes - (valueAt - start));
    bytes.copy(record, 0, keyStart, valueStart);
    leaf.bytes.copy(record, keyBytes, valueAt, localEnd);
    if (!isWhole) {
      const rest = record.subarray(keyBytes + localEnd - valueAt);
      this.#overflow.copyTo(rest, readUint32(leaf.bytes, localEnd), this.#sizes.overflowBytes);
    }
    return record;
  }

  #leafOf(id: number): Page {
    let number = this.#root;
    for (let level = 0; level < DEPTH_MAX; level++) {
      const page = this.#read(level, number);
      if (page.bytes[0] === VALUES_LEAF) {
        this.#depth = level;
        return page;
      }
      if (page.bytes[0] !== VALUES_BRANCH) throw this.#corrupt(page);
      const index = this.#firstFrom(page, id);
      if (level + 1 === this.#depth && index >= page.looked) this.#lookAhead(page, index);
      number = this.#childOf(page, index);
    }
    throw this.#pages.corrupt(number, "the depth of a tree");
  }

  /** Prefetches the values of the branch's next leaves, if those are scattered over the file. */
  #lookAhead(branch: Page, from: number): void {
    branch.looked = Math.min(cellsOf(branch) + 1, from + SQLITE_VALUE_LEAVES_AHEAD);
    const length = branch.looked - from;
    const leaves = Array.from({ length }, (_, i) => this.#childOf(branch, from + i));
    this.#overflow.areFetched = this.#pages.areScattered(leaves);
    if (this.#overflow.areFetched) fetchValues(this.#pages, this.#sizes, leaves);
  }

  #childOf(branch: Page, index: number): number {
    const isLast = index === cellsOf(branch);
    return readUint32(branch.bytes, isLast ? LAST_CHILD_AT : this.#cellAt(branch, index));
  }

  /** The offset of the cell that holds the value with this id. */
  #find(leaf: Page, id: number): number {
    const index = this.#firstFrom(leaf, id);
    const cell = index === cellsOf(leaf) ? undefined : this.#cellAt(leaf, index);
    if (cell === undefined || idAt(leaf.bytes, cell) !== id) throw this.#corrupt(leaf);
    return cell;
  }

  /** The index of the first cell with this id or a higher one, or else the number of cells. */
  #firstFrom(page: Page, id: number): number {
    const { bytes } = page;
    const count = cellsOf(page);
    if (BRANCH_HEADER_BYTES + 2 * count > this.#sizes.usableBytes) throw this.#corrupt(page);
    let [from, to] = [0, count];
    while (from < to) {
      const middle = (from + to) >> 1;
      if (idAt(bytes, this.#cellAt(page, middle)) < id) from = middle + 1;
      else to = middle;
    }
    return from;
  }

  #cellAt(page: Page, index: number): number {
    const cellsAt = page.bytes[0] === VALUES_LEAF ? LEAF_HEADER_BYTES : BRANCH_HEADER_BYTES;
    const cell = readUint16(page.bytes, cellsAt + 2 * index);
    if (cell + CHILD_BYTES >= this.#sizes.usableBytes) throw this.#corrupt(page);
    return cell;
  }

  #read(level: number, number: number): Page {
    this.#levels[level] ??= {
      bytes: Buffer.allocUnsafeSlow(this.#pages.pageBytes),
      number: 0,
      looked: 0,
    };
    const page = this.#levels[level];
    if (page.number === number) return page;
    page.number = 0;
    this.#overflow.copyPage(page.bytes, number);
    page.number = number;
    page.looked = 0;
    return page;
  }

  #take(bytes: number): Buffer {
    if (bytes > REUSED_BYTES_MAX) return Buffer.allocUnsafeSlow(bytes);
    if (this.#memory.length < bytes) this.#memory = Buffer.allocUnsafeSlow(REUSED_BYTES_MAX);
    return this.#memory.subarray(0, bytes);
  }

  #corrupt({ number }: Page): Error {
    return this.#pages.corrupt(number, "a large value");
  }
}

interface Page {
  readonly bytes: Buffer;
  /** The page's number; 0 if no page has been read yet. */
  number: number;
  /** How many children of this branch `#lookAhead` has covered. */
  looked: number;
}

function cellsOf({ bytes }: Page): number {
  return readUint16(bytes, CELL_COUNT_AT);
}

/**
 * Reads a cell's id. It follows the child's page number in a branch, and the payload size in a
 * leaf.
 */
function idAt(bytes: Buffer, cell: number): number {
  const at =
    bytes[0] === VALUES_LEAF ? cell + varintBytes(readVarint(bytes, cell)) : cell + CHILD_BYTES;
  return readVarint(bytes, at, ID_DIGITS_MAX);
}

/** The size of a record's header. NaN unless the rest of the payload is exactly one blob. */
function headerOf(bytes: Buffer, at: number, payloadBytes: number): number {
  const headerBytes = bytes[at]!;
  // The id is the cell's rowid, so SQLite stores null in its column.
  const kind = bytes[at + 1] === 0 ? readVarint(bytes, at + 2) : Number.NaN;
  const isBlob = headerBytes === 2 + varintBytes(kind) && kind % 2 === 0;
  return isBlob && headerBytes + (kind - BLOB_KIND) / 2 === payloadBytes ? headerBytes : Number.NaN;
}

/** The most levels of a tree. Source: SQLite's own limit. */
const DEPTH_MAX = 20;
/** A record above this size gets a buffer of its own, which is not reused. */
const REUSED_BYTES_MAX = 64 << 10;
