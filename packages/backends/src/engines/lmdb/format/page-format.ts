import { closeSync, openSync, readSync } from "node:fs";
import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";
import { otherFormat } from "../../../shared/errors/other-format.ts";

/** The record that describes a B+tree: its root, its depth and its counts. LMDB calls it MDB_db. */
export interface Tree {
  readonly depth: number;
  readonly branchPages: number;
  readonly leafPages: number;
  readonly overflowPages: number;
  readonly entries: number;
  /** The root's page number; undefined if the tree is empty. */
  readonly root: number | undefined;
}

/** The content of the newer of the file's two meta pages. */
export interface Meta {
  /** The meta page's offset in the file. */
  readonly position: number;
  readonly pageBytes: number;
  readonly transaction: bigint;
  readonly lastPage: number;
  readonly free: Tree;
  readonly main: Tree;
}

/** The size of the header at the start of each page. */
export const HEADER_BYTES = 24;
/** The size of a node's header. A node is a record in a leaf, or a child's entry in a branch. */
export const NODE_BYTES = 8;
/** The stored size of a `Tree`. */
export const TREE_BYTES = 48;
export const BRANCH = 0x01;
export const LEAF = 0x02;
export const OVERFLOW = 0x04;
/** The mask of the page flags that give a page's kind. */
export const KIND = BRANCH | LEAF | OVERFLOW | 0x08 | 0x20 | 0x40;
/** A node's flag: its value is in overflow pages. Source: F_BIGDATA in mdb.c. */
export const BIG_DATA = 0x01;
/** A node's flag: its value is the `Tree` of a named table. Source: F_SUBDATA in mdb.c. */
export const TABLE = 0x02;

const MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;
const META_BYTES = 168;
const PAGE_BYTES_AT = 48;
/**
 * The size of a page header in LMDB's stable releases. lmdb-js uses LMDB's development branch,
 * which has a larger header and another format version.
 */
const RELEASED_HEADER_BYTES = 16;

/**
 * Reads the current meta page: of the file's first two pages, the one with the newer transaction.
 *
 *     meta page = page header (24) | magic (4) | version (4) | address (8) | map size (8)
 *       | free tree (48) | main tree (48) | last page (8) | transaction (8) | ...
 *     tree = page size, in the free tree (4) | flags (2) | depth (2) | branch pages (8)
 *       | leaf pages (8) | overflow pages (8) | entries (8) | root (8)
 *
 * All numbers are little-endian. Source: mdb.c of lmdb-js 3, which is LMDB's development branch.
 * The pages are reread until two reads agree, because LMDB may be writing the older one.
 * @throws BackendError "CORRUPT", and "ENGINE" if both pages have another format version
 */
export function newestMeta(path: string, descriptor: number): Meta {
  for (let previous: Buffer | undefined; ;) {
    const first = readMetaBytes(descriptor, 0);
    const second = readMetaBytes(descriptor, first.readUInt32LE(PAGE_BYTES_AT));
    refuseOtherVersion(path, first, second);
    const both = Buffer.concat([first, second]);
    if (previous?.equals(both)) return newer(path, first, second);
    previous = both;
  }
}

/**
 * Throws if both meta pages have another format version. If only one has, it is corrupt instead.
 */
function refuseOtherVersion(path: string, first: Buffer, second: Buffer): void {
  const version = versionOf(first);
  if (version === undefined || version === DATA_VERSION || version !== versionOf(second)) return;
  throw otherFormat(path, "lmdb", `it has version ${version} of LMDB's data format`);
}

/** Reads the format version from a file's first page; undefined if that is not a meta page. */
export function versionOfFile(path: string): number | undefined {
  const descriptor = openSync(path, "r");
  try {
    return versionOf(readMetaBytes(descriptor, 0));
  } finally {
    closeSync(descriptor);
  }
}

/** The format version in a meta page; undefined if the bytes are not a meta page. */
function versionOf(meta: Buffer): number | undefined {
  const at = [HEADER_BYTES, RELEASED_HEADER_BYTES].find((at) => meta.readUInt32LE(at) === MAGIC);
  return at === undefined ? undefined : meta.readUInt32LE(at + 4) & 0xffff;
}

function newer(path: string, first: Buffer, second: Buffer): Meta {
  const left = readMeta(path, first, 0);
  const right = readMeta(path, second, left.pageBytes);
  return right.transaction > left.transaction ? right : left;
}

export function readMetaBytes(descriptor: number, position: number): Buffer {
  const bytes = Buffer.alloc(META_BYTES);
  readSync(descriptor, bytes, 0, META_BYTES, position);
  return bytes;
}

/** @throws BackendError "CORRUPT" */
export function readMeta(path: string, bytes: Buffer, position: number): Meta {
  const pageBytes = bytes.readUInt32LE(PAGE_BYTES_AT);
  const isMeta =
    versionOf(bytes) === DATA_VERSION &&
    pageBytes >= 512 &&
    pageBytes <= 65_536 &&
    (pageBytes & (pageBytes - 1)) === 0;
  if (!isMeta) {
    throw new BackendError("CORRUPT", `${path}: the meta page at byte ${position} is corrupt`, {
      remedy: REPAIR_MEMBER,
    });
  }
  return {
    position,
    pageBytes,
    free: readTree(bytes, 48),
    main: readTree(bytes, 96),
    lastPage: Number(bytes.readBigUInt64LE(144)),
    transaction: bytes.readBigUInt64LE(152),
  };
}

/** Decodes a `Tree`, which is stored in a meta page or as the value of a table's name. */
export function readTree(bytes: Buffer, at: number): Tree {
  const root = bytes.readBigUInt64LE(at + 40);
  return {
    depth: bytes.readUInt16LE(at + 6),
    branchPages: Number(bytes.readBigUInt64LE(at + 8)),
    leafPages: Number(bytes.readBigUInt64LE(at + 16)),
    overflowPages: Number(bytes.readBigUInt64LE(at + 24)),
    entries: Number(bytes.readBigUInt64LE(at + 32)),
    root: root === 0xffff_ffff_ffff_ffffn ? undefined : Number(root),
  };
}
