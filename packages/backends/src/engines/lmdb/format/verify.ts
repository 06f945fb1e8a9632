import { closeSync, fstatSync, openSync } from "node:fs";
import type { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import type { KeyRange } from "./branch-children.ts";
import { type Meta, newestMeta, type Tree } from "./page-format.ts";
import type { TreeScanOptions } from "./tree-scan.ts";
import { type Table, TreeWalk } from "./tree-walk.ts";

/** The trees of a data file at one moment. */
export interface Structure {
  readonly meta: Meta;
  /** Each bucket is one table. */
  readonly tables: readonly Table[];
}

/**
 * Walks the trees of a data file before LMDB reads them. LMDB trusts its pages: a corrupt one makes
 * it read outside the file and crash, or miss a record. So every reachable page must be the one its
 * parent refers to, lie within the file, hold its keys in order and within its parent's bounds, and
 * be reached only once. Each tree's counts must add up. The contents of records are checked when
 * they are read.
 *
 * This function checks the free tree and the main tree, which LMDB uses when it opens a file. It
 * also checks all small tables, since that is faster than passing them to the background thread. It
 * returns the tables that are left for `verifyTables`, or undefined if there are none.
 * @throws BackendError "CORRUPT"
 */
export function verifyRoots(path: string): Structure | undefined {
  return withFile(path, (descriptor, meta) => {
    const walk = new TreeWalk({ path, descriptor, ...meta });
    walk.tree(meta.free, { hasIntegerKeys: true });
    const tables = [...walk.tree(meta.main)];
    const large = tables.filter(({ tree }) => tree.leafPages > SMALL_TABLE_PAGES);
    for (const { tree } of tables) if (tree.leafPages <= SMALL_TABLE_PAGES) walk.tree(tree);
    return large.length === 0 ? undefined : { meta, tables: large };
  });
}

/**
 * Reads the current meta page and the list of tables, and checks the main tree that holds the list.
 * The caller must hold a read transaction that began before this call, so that LMDB reuses none of
 * these pages.
 * @throws BackendError "CORRUPT"
 */
export function readTables(path: string, descriptor: number): Structure {
  const meta = newestMeta(path, descriptor);
  const tables = new TreeWalk({ path, descriptor, ...meta }).tree(meta.main);
  return { meta, tables };
}

/**
 * Verifies the trees of `tables`, which must not change meanwhile. It yields undefined after about
 * every hundred pages, and a table's name once that table has passed.
 * @throws BackendError "CORRUPT"
 */
export function* verifyTables(
  path: string,
  { meta, tables }: Structure,
  readAhead?: ReadAhead,
): Generator<string | undefined, void> {
  const descriptor = openSync(path, "r");
  try {
    const walk = new TreeWalk({ path, descriptor, readAhead, ...meta });
    for (const { name, tree } of tables) {
      for (const _ of walk.steps(tree)) yield undefined;
      yield name;
    }
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Verifies that corruption hides no record of a range. A member that reads only the newest records
 * at startup thus need not wait until the whole tree is verified.
 * @throws BackendError "CORRUPT"
 */
export function verifyRange(source: TreeScanOptions, tree: Tree, range: KeyRange): void {
  const options = { ...source, ...newestMeta(source.path, source.descriptor) };
  new TreeWalk(options).range(tree, range);
}

/** A table with at most this many leaf pages is checked within a millisecond. */
const SMALL_TABLE_PAGES = 64;

function withFile<T>(path: string, use: (descriptor: number, meta: Meta) => T): T | undefined {
  const descriptor = openIfPresent(path);
  if (descriptor === undefined) return undefined;
  try {
    if (fstatSync(descriptor).size === 0) return undefined;
    return use(descriptor, newestMeta(path, descriptor));
  } finally {
    closeSync(descriptor);
  }
}

function openIfPresent(path: string): number | undefined {
  try {
    return openSync(path, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
