import type { FoundRevision } from "../key-index/found-revision.ts";
import type { EntryTable } from "../key-index/packed/entry-table.ts";
import { IndexFiller } from "../key-index/packed/index-filler.ts";
import { TreeIndex } from "../key-index/tree-index.ts";

/** All that an index knows of a key. */
export interface PlainEntry {
  readonly revisions: readonly FoundRevision[];
  readonly lease: bigint;
}

/** The keys ascend. A number is the revision of a key that was put once. */
export function filledIndex(entries: Iterable<readonly [string, PlainEntry | number]>): TreeIndex {
  const filler = new IndexFiller();
  for (const [key, entry] of entries) {
    filler.keys.characters.addText(key);
    filler.endKey(typeof entry === "number" ? entry : addEntry(filler.entries, entry));
  }
  return new TreeIndex(filler.end());
}

/** @returns its handle */
export function addEntry(table: EntryTable, { revisions, lease }: PlainEntry): number {
  let handle: number | undefined;
  for (const revision of revisions) handle = table.add(handle, revision, lease);
  return handle!;
}

/** All that the index holds, in key order. */
export function entriesOf(index: TreeIndex): [string, PlainEntry][] {
  const all: [string, PlainEntry][] = [];
  index.visitPacked("", Number.POSITIVE_INFINITY, (leaf, i, entries) => {
    const revisions: FoundRevision[] = [];
    for (const cursor = entries.revisions(leaf.valueAt(i)); cursor.next();) {
      revisions.push({ ...cursor });
    }
    all.push([leaf.keyAt(i), { revisions, lease: entries.leaseOf(leaf.valueAt(i)) }]);
  });
  return all;
}
