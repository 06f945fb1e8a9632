import { closeSync } from "node:fs";
import {
  openForHints,
  type Purpose,
  pagesFrom,
  type ReadAhead,
} from "../../../shared/prefetch/read-ahead.ts";
import { BIG_DATA, BRANCH, HEADER_BYTES, KIND, LEAF, NODE_BYTES } from "./page-format.ts";
import { readTables } from "./verify.ts";

/**
 * Prefetches the pages that lookups of `keys` in the bucket "key" will read. It finds them by
 * walking the file's newest tree. The caller must be the thread that commits, or hold a read
 * transaction, so that those pages are not reused.
 * @throws BackendError "CORRUPT" if a meta page or the list of tables is corrupt
 */
export function prefetchRecords(
  by: ReadAhead,
  { path, purpose }: { readonly path: string; readonly purpose: Purpose },
  keys: readonly Buffer[],
): void {
  const descriptor = openForHints(path);
  if (descriptor === undefined) return;
  try {
    const { meta, tables } = readTables(path, descriptor);
    const root = tables.find(({ name }) => name === "key")?.tree.root;
    if (root === undefined) return;
    const next = (page: Buffer, key: Buffer) => nextPages(page, key, purpose);
    by.walk({ descriptor, pageBytes: meta.pageBytes, root, next, isLeaf }, keys);
  } finally {
    closeSync(descriptor);
  }
}

function isLeaf(page: Buffer): boolean {
  return (page.readUInt16LE(18) & KIND) === LEAF;
}

/**
 * The pages that a lookup of `key` reads after this one: a branch's child, or the overflow pages of
 * a large value. A deletion reads only the first overflow page, which holds their count.
 */
function nextPages(page: Buffer, key: Buffer, purpose: Purpose): readonly number[] {
  const kind = page.readUInt16LE(18) & KIND;
  if (kind !== BRANCH && kind !== LEAF) return [];
  const node = lastNodeUpTo(page, key);
  if (node === undefined) return [];
  if (kind === BRANCH) return [page.readUIntLE(node, 6)];
  const keyEnd = node + NODE_BYTES + page.readUInt16LE(node + 6);
  const isLarge = page.readUInt16LE(node + 4) === BIG_DATA && keyEnd + 8 <= page.length;
  if (!isLarge) return [];
  const count = Math.ceil((HEADER_BYTES + page.readUInt32LE(node)) / page.length);
  return pagesFrom(page.readUIntLE(keyEnd, 6), purpose === "read" ? count : 1);
}

/**
 * Finds the last node whose key is at most `key`, and returns its offset; undefined if the page is
 * corrupt. If no later node qualifies, the first is returned without a comparison, because a
 * branch's first node has no key.
 */
function lastNodeUpTo(page: Buffer, key: Buffer): number | undefined {
  const nodeAt = (i: number): number => HEADER_BYTES + page.readUInt16LE(HEADER_BYTES + 2 * i);
  const count = page.readUInt16LE(20) >> 1;
  if (count === 0 || HEADER_BYTES + 2 * count > page.length) return undefined;
  let [low, high] = [0, count - 1];
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    const keyStart = nodeAt(middle) + NODE_BYTES;
    if (keyStart > page.length) return undefined;
    const keyEnd = Math.min(page.length, keyStart + page.readUInt16LE(keyStart - 2));
    if (key.compare(page, keyStart, keyEnd) >= 0) low = middle;
    else high = middle - 1;
  }
  return nodeAt(low) + NODE_BYTES <= page.length ? nodeAt(low) : undefined;
}
