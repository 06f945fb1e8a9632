// Reads a damaged store without SQLite, whose queries follow any pointer, and which can't open a
// truncated file that has a WAL.
import { closeSync, existsSync, fstatSync, openSync, readSync } from "node:fs";
import type { Remains, Remnant } from "../../../port/fast-paths.ts";
import type { Bucket } from "../../../port/port.ts";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import { missingFile } from "../../../shared/errors/missing-file.ts";
import { decideByDigest, type Trusts } from "../../../shared/remains/decide-by-digest.ts";
import { type PageEntry, readTree } from "../../../shared/remains/read-tree.ts";
import { GAP, remnantOf, unlessDamaged } from "../../../shared/remains/remnant.ts";
import { LARGE_VALUES, tableOf } from "../tables.ts";
import { CellReader } from "./cell-reader.ts";
import { checkVersion } from "./check-version.ts";
import { LargeValues } from "./large-values.ts";
import { PageCheck } from "./page-check.ts";
import { PageFile } from "./page-file.ts";
import {
  BLOB_KIND,
  BRANCH,
  BRANCH_HEADER_BYTES,
  CELL_COUNT_AT,
  CHILD_BYTES,
  INTEGER_BYTES,
  LAST_CHILD_AT,
  LEAF,
  LEAF_HEADER_BYTES,
  LocalSizes,
  VALUES_BRANCH,
} from "./page-format.ts";
import { readVarint, varintBytes } from "./varint.ts";
import { WalFrames } from "./wal-frames.ts";

/** The file's header is at the start of page 1. Source: SQLite, "Database File Format", 1.3. */
const FILE_HEADER_BYTES = 100;
const PAGE_BYTES_AT = 16;
const FIRST_TRUNK_AT = 32;

/**
 * Opens a store for a salvage, with the intact commits of SQLite's WAL.
 * @throws BackendError "CORRUPT" if the file is missing, or its first page is corrupt
 */
export function remainsOfFile(file: string): Remains {
  if (!existsSync(file)) throw missingFile(file);
  checkVersion(file);
  const descriptor = openSync(file, "r");
  let frames: WalFrames | undefined;
  const close = (): void => {
    frames?.close();
    closeSync(descriptor);
  };
  try {
    frames = existsSync(`${file}-wal`) ? new WalFrames(`${file}-wal`) : undefined;
    const tables = unlessDamaged(() => new Tables(file, pagesOf(file, descriptor, frames)));
    if (tables === undefined) throw corruptPage(file, 1, "the list of tables");
    return { read: decideByDigest((bucket, trusts) => tables.read(bucket, trusts)), close };
  } catch (error) {
    close();
    throw error;
  }
}

function pagesOf(path: string, descriptor: number, frames: WalFrames | undefined): PageFile {
  const header = Buffer.alloc(FILE_HEADER_BYTES);
  readSync(descriptor, header, 0, header.length, 0);
  const committed = frames?.findCommitted();
  // 65,536 does not fit, and is written as 1.
  const stated = header.readUInt16BE(PAGE_BYTES_AT);
  const pageBytes = committed?.pageBytes ?? (stated === 1 ? 65_536 : stated);
  const pageCount = committed?.pageCount ?? Math.floor(fstatSync(descriptor).size / pageBytes);
  return new PageFile({ path, descriptor, pageBytes, pageCount, frames, mayBeTruncated: true });
}

class Tables {
  readonly #file: string;
  readonly #pages: PageFile;
  readonly #sizes: LocalSizes;
  readonly #roots = new Map<string, number>();
  readonly #free = new Set<number>();

  constructor(file: string, pages: PageFile) {
    this.#file = file;
    this.#pages = pages;
    this.#sizes = new LocalSizes(pages.usableBytes);
    this.#readSchema(1);
    this.#readFreeList();
  }

  read(bucket: Bucket, trusts: Trusts): Iterable<Remnant> {
    // In format version 1, the revisions' table has the name of their bucket.
    const root = this.#roots.get(tableOf(bucket)) ?? this.#roots.get(bucket);
    if (root === undefined) return [GAP];
    const cell = new CellReader(this.#pages, this.#sizes);
    const large = new LargeValues(this.#pages, this.#roots.get(LARGE_VALUES) ?? 0);
    const recordAt = (bytes: Buffer, at: number, number: number): Remnant => {
      cell.read(bytes, at, { pageEnd: this.#sizes.usableBytes, number });
      const key = Buffer.from(cell.bytes.subarray(cell.keyStart, cell.valueStart));
      const stored =
        cell.valueId === 0
          ? cell.bytes.subarray(cell.valueStart, cell.storedEnd)
          : unlessDamaged(() => large.read(cell.valueId, cell).subarray(key.length));
      return remnantOf({ file: this.#file, bucket, key, stored: Buffer.from(stored ?? []) });
    };
    const readPage = (number: number): PageEntry[] => {
      const bytes = this.#read(number);
      const kind = bytes[0] === BRANCH ? BRANCH : LEAF;
      const count = new PageCheck(this.#pages, this.#sizes).count(bytes, 0, { kind, number });
      // Only the root of an empty tree has no cells.
      if (count === 0 && number !== root) return [GAP];
      const record = (at: number) => unlessDamaged(() => recordAt(bytes, at, number)) ?? GAP;
      if (kind === LEAF) return cellsOf(bytes, 0).map(record);
      const child = (at: number) => ({ kind: "child", page: bytes.readUInt32BE(at) }) as const;
      const pairs = cellsOf(bytes, 0).flatMap((at) => [child(at), record(at + CHILD_BYTES)]);
      return [...pairs, child(LAST_CHILD_AT)];
    };
    return readTree({ root, readPage, isFree: (page) => this.#free.has(page) }, trusts);
  }

  /** Reads the roots from a page of sqlite_schema, and from its children if it is page 1. */
  #readSchema(number: number): void {
    const bytes = this.#read(number);
    const start = number === 1 ? FILE_HEADER_BYTES : 0;
    const cells = cellsOf(bytes, start);
    if (number === 1 && bytes[start] === VALUES_BRANCH) {
      for (const at of [...cells, start + LAST_CHILD_AT]) {
        const child = bytes.readUInt32BE(at);
        if (child !== 1) unlessDamaged(() => this.#readSchema(child));
      }
      return;
    }
    for (const cell of cells) {
      // The columns are type, name, tbl_name, rootpage and sql. Views and triggers have no root.
      const [, name, , root] = columnsOf(bytes, cell, 4);
      if (root!.length > 0 && root!.length <= CHILD_BYTES)
        this.#roots.set(name!.toString(), root!.readUIntBE(0, root!.length));
    }
  }

  /** trunk page = next trunk page (4) | count (4) | free pages (4 each) */
  #readFreeList(): void {
    const trunks = new Set<number>();
    for (let trunk = this.#read(1).readUInt32BE(FIRST_TRUNK_AT); !trunks.has(trunk);) {
      trunks.add(trunk);
      const bytes = unlessDamaged(() => this.#read(trunk));
      if (bytes === undefined) return;
      const end = Math.min(this.#sizes.usableBytes, 8 + 4 * bytes.readUInt32BE(4));
      for (let at = 8; at + 4 <= end; at += 4) this.#free.add(bytes.readUInt32BE(at));
      this.#free.add(trunk);
      trunk = bytes.readUInt32BE(0);
    }
  }

  #read(number: number): Buffer {
    const bytes = Buffer.alloc(this.#pages.pageBytes);
    this.#pages.read(bytes, number, 1);
    return bytes;
  }
}

/** The offsets of the cells in a page whose header begins at `start`. */
function cellsOf(page: Buffer, start: number): number[] {
  const isBranch = page[start] === BRANCH || page[start] === VALUES_BRANCH;
  const first = start + (isBranch ? BRANCH_HEADER_BYTES : LEAF_HEADER_BYTES);
  const length = page.readUInt16BE(start + CELL_COUNT_AT);
  return Array.from({ length }, (_, i) => page.readUInt16BE(first + 2 * i));
}

/** The first columns of a cell in a table with a rowid. They must lie within the page. */
function columnsOf(page: Buffer, cell: number, length: number): Buffer[] {
  let at = cell;
  const next = (): number => {
    const value = readVarint(page, at);
    at += varintBytes(value);
    return value;
  };
  // The payload's size and the rowid come first.
  next();
  next();
  let end = at + next();
  return Array.from({ length }, () => {
    const [kind, start] = [next(), end];
    end += kind < BLOB_KIND ? (INTEGER_BYTES[kind] ?? 0) : (kind - BLOB_KIND) >> 1;
    return page.subarray(start, end);
  });
}
