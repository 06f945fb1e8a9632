// Reads a damaged data file without LMDB. tree-walk.ts has the layout of the nodes.
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { Remains, Remnant } from "../../../port/fast-paths.ts";
import { BUCKETS, type Bucket } from "../../../port/port.ts";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import { decideByDigest, type Trusts } from "../../../shared/remains/decide-by-digest.ts";
import { type PageEntry, readTree } from "../../../shared/remains/read-tree.ts";
import { GAP, remnantOf, unlessDamaged } from "../../../shared/remains/remnant.ts";
import { isLongKey, splitLong } from "../key-codec.ts";
import {
  BIG_DATA,
  BRANCH,
  HEADER_BYTES,
  LEAF,
  type Meta,
  NODE_BYTES,
  newestMeta,
  readMeta,
  readMetaBytes,
} from "./page-format.ts";
import { nodeBytesOf, nodeCount, padded } from "./page-header.ts";
import { type Table, TreeWalk } from "./tree-walk.ts";

/**
 * Opens a data file for a salvage. If the last commit's meta page or list of tables is corrupt, it
 * reads the commit before, whose pages LMDB has not reused yet.
 * @throws BackendError "CORRUPT" if neither commit can be read
 */
export function remainsOfFile(file: string): Remains {
  const descriptor = openSync(file, "r");
  try {
    const commits = metasOf(file, descriptor).map((meta) => new Commit(file, descriptor, meta));
    const commit =
      commits.find((each) => BUCKETS.every((bucket) => each.has(bucket))) ??
      commits.find((each) => each.has("key"));
    if (commit === undefined) throw corruptPage(file, 0, "the list of tables");
    return {
      read: decideByDigest((bucket, trusts) => commit.read(bucket, trusts)),
      close: () => closeSync(descriptor),
    };
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** The second meta page lies one page into the file, and the first may no longer tell how far. */
const META_POSITIONS = [0, 4_096, 8_192, 16_384, 32_768, 65_536];

/** The readable meta pages, the newest first. @throws BackendError "ENGINE" for another format */
function metasOf(file: string, descriptor: number): Meta[] {
  unlessDamaged(() => newestMeta(file, descriptor));
  return META_POSITIONS.flatMap(
    (at) => unlessDamaged(() => readMeta(file, readMetaBytes(descriptor, at), at)) ?? [],
  )
    .filter(({ position, pageBytes }) => position === 0 || position === pageBytes)
    .sort((left, right) => Number(right.transaction - left.transaction));
}

/** A branch's node has a `child`, and a leaf's node has data. */
interface Node {
  readonly key: Buffer;
  readonly child: number | undefined;
  /** Undefined if the data's overflow pages can't be read. */
  data(): Buffer | undefined;
}

/** The trees that one meta page leads to. */
class Commit {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #meta: Meta;
  /** One byte for each page of the file: 1 if it is free. */
  readonly #free: Uint8Array;
  readonly #tables: readonly Table[];

  constructor(path: string, descriptor: number, meta: Meta) {
    this.#path = path;
    this.#descriptor = descriptor;
    this.#meta = meta;
    this.#free = new Uint8Array(Math.floor(fstatSync(descriptor).size / meta.pageBytes));
    this.#free.fill(1, meta.lastPage + 1);
    if (meta.free.root !== undefined) this.#markFree(meta.free.root, new Set());
    const readTables = () => new TreeWalk({ path, descriptor, ...meta }).tree(meta.main);
    this.#tables = this.#free[meta.main.root ?? 0] ? [] : (unlessDamaged(readTables) ?? []);
  }

  has(bucket: Bucket): boolean {
    return this.#tables.some(({ name }) => name === bucket);
  }

  *read(bucket: Bucket, trusts: Trusts): Iterable<Remnant> {
    const tree = this.#tables.find(({ name }) => name === bucket)?.tree;
    if (tree?.root === undefined) return yield* tree?.entries === 0 ? [] : [GAP];
    const readPage = (page: number) =>
      this.#nodesOf(page).flatMap(({ key, child, data }, i): PageEntry[] => {
        if (child === undefined)
          return [remnantOf({ file: this.#path, bucket, key, stored: data() ?? Buffer.alloc(0) })];
        const entry = { kind: "child", page: child } as const;
        // A branch's first key is unused.
        return i === 0 ? [entry] : [{ kind: "separator", key }, entry];
      });
    const isFree = (page: number) => this.#free[page] === 1;
    for (const each of readTree({ root: tree.root, readPage, isFree }, trusts)) {
      const whole = each.kind === "record" && isLongKey(each.key) && splitLong(each.value);
      yield whole ? { kind: "record", ...whole } : each;
    }
  }

  /**
   * Marks the pages that the free tree lists, as far as it can be read. A record of that tree is
   * a count, and that many slots. A slot is 0 if it is empty, or a page number, or -n if the next
   * slot is the first of n pages. All have 8 bytes. Source: mdb_midl_xmerge in lmdb-js's midl.c.
   */
  #markFree(page: number, seen: Set<number>): void {
    if (seen.size === seen.add(page).size) return;
    for (const { child, data } of unlessDamaged(() => this.#nodesOf(page)) ?? []) {
      if (child !== undefined) this.#markFree(child, seen);
      const list = child === undefined ? data() : undefined;
      if (list === undefined || list.length < 8) continue;
      const count = Math.min(Number(list.readBigUInt64LE(0)), Math.floor(list.length / 8) - 1);
      for (let i = 1, previous = 0; i <= count; i++) {
        const slot = Number(list.readBigInt64LE(8 * i));
        if (slot > 0) this.#free.fill(1, slot, slot + Math.max(1, -previous));
        previous = slot;
      }
    }
  }

  /** @throws BackendError "CORRUPT" unless the page is a branch or leaf whose sizes add up */
  #nodesOf(number: number): Node[] {
    const { pageBytes, transaction } = this.#meta;
    const page = { bytes: this.#read(number, 1), at: 0 };
    const { bytes } = page;
    const kind = bytes.readUInt16LE(18) & BRANCH || LEAF;
    const length = nodeCount(page, { number, kind, pageBytes, transaction }) ?? 0;
    let nodeBytes = 0;
    const nodes = Array.from({ length }, (_, i): Node => {
      const at = HEADER_BYTES + bytes.readUInt16LE(HEADER_BYTES + 2 * i);
      const [size, flags] = [bytes.readUInt32LE(at), bytes.readUInt16LE(at + 4)];
      const keyEnd = at + NODE_BYTES + bytes.readUInt16LE(at + 6);
      const isLarge = (flags & BIG_DATA) !== 0;
      const end = kind === BRANCH ? keyEnd : keyEnd + (isLarge ? HEADER_BYTES : size);
      const local = bytes.subarray(keyEnd, end);
      nodeBytes += padded(end - at);
      return {
        key: bytes.subarray(at + NODE_BYTES, keyEnd),
        child: kind === BRANCH ? size + flags * 2 ** 32 : undefined,
        data: () => (isLarge ? unlessDamaged(() => this.#large(local, size)) : local),
      };
    });
    if (length === 0 || nodeBytes !== nodeBytesOf(page, pageBytes))
      throw corruptPage(this.#path, number, "a page");
    return nodes;
  }

  #large(reference: Buffer, bytes: number): Buffer {
    const end = HEADER_BYTES + bytes;
    const first = Number(reference.readBigUInt64LE(0));
    return this.#read(first, Math.ceil(end / this.#meta.pageBytes)).subarray(HEADER_BYTES, end);
  }

  #read(first: number, count: number): Buffer {
    if (first + count > this.#free.length)
      throw corruptPage(this.#path, first, "a reference to a page outside the file");
    const { pageBytes } = this.#meta;
    const bytes = Buffer.alloc(count * pageBytes);
    readSync(this.#descriptor, bytes, 0, bytes.length, first * pageBytes);
    return bytes;
  }
}
