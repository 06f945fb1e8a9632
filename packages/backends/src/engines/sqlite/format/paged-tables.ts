import {
  type PagedTree,
  type Purpose,
  pagesFrom,
  type ReadAhead,
} from "../../../shared/prefetch/read-ahead.ts";
import type { Connection } from "../connection.ts";
import { LARGE_VALUES, RECORDS } from "../tables.ts";
import {
  BLOB_KIND,
  BRANCH,
  BRANCH_HEADER_BYTES,
  CELL_COUNT_AT,
  CHILD_BYTES,
  LAST_CHILD_AT,
  LEAF_CELL_BYTES,
  LEAF_HEADER_BYTES,
  LocalSizes,
  readUint16,
  readUint32,
  VALUES_BRANCH,
  VALUES_LEAF,
} from "./page-format.ts";
import { ID_DIGITS_MAX, readVarint, varintBytes } from "./varint.ts";

/**
 * The two tables of the revisions bucket, for `ReadAhead`. Only the file is read: the few newer
 * pages in SQLite's WAL point to nearly the same pages, and are cached.
 */
export class PagedTables {
  readonly #keys: PagedTree<Buffer>;
  readonly #values: PagedTree<number>;
  readonly #idOf: (key: Buffer) => unknown;

  /** @param descriptor the store's open file; the caller still owns it */
  constructor(connection: Connection, descriptor: number, purpose: Purpose) {
    const pageBytes = connection.pragma("page_size", { simple: true }) as number;
    const root = connection
      .prepare("SELECT rootpage - 1 FROM sqlite_schema WHERE name = ?")
      .pluck();
    const treeOf = (table: string) => ({
      descriptor,
      pageBytes,
      root: root.get(table) as number,
      isLeaf: (page: Buffer) => page[0] === VALUES_LEAF,
    });
    this.#keys = { ...treeOf(RECORDS), next: nextOfKey };
    this.#values = {
      ...treeOf(LARGE_VALUES),
      next: purpose === "read" ? nextToRead : nextToDelete,
    };
    const id = connection
      .prepare(`SELECT value FROM "${RECORDS}" WHERE key = ? AND typeof(value) = 'integer'`)
      .pluck();
    this.#idOf = (key) => id.get(key);
  }

  /** Prefetches the pages that reading or deleting these records needs. */
  readAhead(readAhead: ReadAhead, keys: readonly Buffer[]): void {
    readAhead.walk(this.#keys, keys);
    const ids = keys.map(this.#idOf).filter((id) => typeof id === "number");
    readAhead.walk(this.#values, ids);
  }
}

function nextOfKey(page: Buffer, key: Buffer): readonly number[] {
  if (page[0] !== BRANCH) return [];
  const isBelow = (cell: number): boolean => {
    const header = cell + CHILD_BYTES + varintBytes(readVarint(page, cell + CHILD_BYTES));
    const headerBytes = readVarint(page, header);
    const keyKind = readVarint(page, header + varintBytes(headerBytes));
    const keyStart = header + headerBytes;
    return key.compare(page.subarray(keyStart, keyStart + (keyKind - BLOB_KIND) / 2)) > 0;
  };
  return childrenOf(page, firstNotBelow(page, isBelow), [0]);
}

/**
 * The pages that a deletion needs next. A leaf holds only a few large values, so SQLite rebalances
 * it with both neighbours when one is deleted.
 */
function nextToDelete(page: Buffer, id: number): readonly number[] {
  return page[0] === VALUES_BRANCH ? childrenOf(page, placeOfId(page, id), [0, -1, 1]) : [];
}

/**
 * The pages that a read needs next. This guesses that a chain of overflow pages is contiguous, as
 * it is in a store with few holes.
 */
function nextToRead(page: Buffer, id: number): readonly number[] {
  if (page[0] === VALUES_BRANCH) return childrenOf(page, placeOfId(page, id), [0]);
  if (page[0] !== VALUES_LEAF) return [];
  const sizes = new LocalSizes(page.length, page.length - LEAF_CELL_BYTES);
  for (let i = Math.min(page.length, readUint16(page, CELL_COUNT_AT)) - 1; i >= 0; i--) {
    const cell = readUint16(page, LEAF_HEADER_BYTES + 2 * i);
    const payloadBytes = readVarint(page, cell);
    const idAt = cell + varintBytes(payloadBytes);
    if (readVarint(page, idAt, ID_DIGITS_MAX) !== id) continue;
    const localBytes = sizes.of(payloadBytes);
    const first = readUint32(page, idAt + varintBytes(id) + localBytes) - 1;
    return pagesFrom(first, Math.ceil((payloadBytes - localBytes) / sizes.overflowBytes));
  }
  return [];
}

function placeOfId(page: Buffer, id: number): number {
  const isBelow = (cell: number) => readVarint(page, cell + CHILD_BYTES, ID_DIGITS_MAX) < id;
  return firstNotBelow(page, isBelow);
}

/** The index of a branch's first cell that is not below the target, or else the number of cells. */
function firstNotBelow(page: Buffer, isBelow: (cell: number) => boolean): number {
  let [from, to] = [0, readUint16(page, CELL_COUNT_AT)];
  while (from < to) {
    const middle = (from + to) >> 1;
    if (isBelow(cellAt(page, middle))) from = middle + 1;
    else to = middle;
  }
  return from;
}

/**
 * The zero-based page numbers of the children at these distances from child `at`, if they exist.
 */
function childrenOf(page: Buffer, at: number, distances: readonly number[]): number[] {
  const count = readUint16(page, CELL_COUNT_AT);
  return distances
    .map((distance) => at + distance)
    .filter((i) => i >= 0 && i <= count)
    .map((i) => readUint32(page, i === count ? LAST_CHILD_AT : cellAt(page, i)) - 1);
}

function cellAt(page: Buffer, i: number): number {
  return readUint16(page, BRANCH_HEADER_BYTES + 2 * i);
}
