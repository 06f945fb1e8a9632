import type { IndexEntry } from "../key-index.js";
import { IndexFiller } from "../packed/index-filler.js";
import { TreeIndex } from "../tree-index.js";

/** Takes over the entries, whose keys ascend. */
export function filledIndex(entries: Iterable<readonly [string, IndexEntry]>): TreeIndex {
  const filler = new IndexFiller();
  for (const [key, entry] of entries) {
    filler.keys.characters.addText(key);
    filler.endKey(entry);
  }
  return new TreeIndex(filler.end());
}

/** All that the index holds, in key order. */
export function entriesOf(index: TreeIndex): [string, IndexEntry][] {
  const all: [string, IndexEntry][] = [];
  index.visitPacked("", Number.POSITIVE_INFINITY, (leaf, i, entries) => {
    const [key, handle] = [leaf.keyAt(i), leaf.valueAt(i)];
    all.push([key, handle >= 0 ? handle : entries.unpack(key, handle)]);
  });
  return all;
}
