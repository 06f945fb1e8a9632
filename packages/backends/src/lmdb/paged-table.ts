import type { PagedTree } from "../common/read-ahead.js";
import { BIG_DATA, BRANCH, HEADER_BYTES, KIND, LEAF, NODE_BYTES } from "./page-format.js";
import { readTables } from "./verify.js";

/**
 * A table as the file has it now, for `ReadAhead`; undefined when it is empty. The way to a large value
 * ends with the first of its pages, where a deletion reads how many they are.
 * @throws BackendError "CORRUPT" when the roots are damaged
 */
export function pagedTable(
  { path, descriptor }: { readonly path: string; readonly descriptor: number },
  name: string,
): PagedTree<Buffer> | undefined {
  const { meta, tables } = readTables(path, descriptor);
  const root = tables.find((table) => table.name === name)?.tree.root;
  return root === undefined ? undefined : { descriptor, pageBytes: meta.pageBytes, root, next };
}

function next(page: Buffer, key: Buffer): readonly number[] {
  const kind = page.readUInt16LE(18) & KIND;
  if (kind !== BRANCH && kind !== LEAF) return [];
  const node = lastNodeUpTo(page, key);
  if (node === undefined) return [];
  if (kind === BRANCH) return [page.readUIntLE(node, 6)];
  const keyEnd = node + NODE_BYTES + page.readUInt16LE(node + 6);
  const isLarge = page.readUInt16LE(node + 4) === BIG_DATA && keyEnd + 8 <= page.length;
  return isLarge ? [page.readUIntLE(keyEnd, 6)] : [];
}

/** Where it stands in the page. The first node is taken for any key: in a branch it has none. */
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
