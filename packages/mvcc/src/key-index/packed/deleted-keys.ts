import type { Tombstone } from "../../types.ts";
import type { IndexCompaction } from "./entry-table.ts";
import type { IndexParts } from "./index-filler.ts";
import type { KeyLeaf } from "./key-leaf.ts";

type Index = Pick<IndexParts, "tree" | "entries">;

/** Compacts the keys that have a tombstone, and removes those of which nothing is left. */
export function* compactDeletedKeys(
  { tree, entries }: Index,
  compaction: IndexCompaction,
): Generator<void, void, void> {
  const { dead, unitsMax } = compaction;
  const gone: string[] = [];
  const steps = visitDeletedKeys({ tree, entries }, unitsMax, (leaf, i) => {
    const before = dead.count;
    const handle = entries.compactDeleted(leaf.valueAt(i), compaction);
    if (handle === undefined) gone.push(leaf.keyAt(i));
    else leaf.setValue(i, handle);
    return dead.count - before;
  });
  for (const hasMore of steps) {
    for (const key of gone.splice(0)) tree.delete(key);
    if (hasMore) yield;
  }
}

/** Yields the tombstones above `above` and below `at`, some thousand at a time. */
export function* tombstonesBetween(
  index: Index,
  { above, at }: { readonly above: number; readonly at: number },
): Generator<readonly Tombstone[], void, void> {
  const found: Tombstone[] = [];
  const steps = visitDeletedKeys(index, TOMBSTONE_STEP_UNITS, (leaf, i) => {
    const cursor = index.entries.revisions(leaf.valueAt(i)).skipTowards(above);
    let key: string | undefined;
    let revisions = 0;
    for (; cursor.next() && cursor.main < at; revisions++) {
      if (!cursor.isTombstone || cursor.main <= above) continue;
      key ??= leaf.keyAt(i);
      found.push({ key, main: cursor.main, sub: cursor.sub });
    }
    return revisions;
  });
  for (const _ of steps) yield found.splice(0);
}

/**
 * Visits the keys that have a tombstone, in key order and in steps; the index may change between
 * these. Only marked leaves are searched, and a leaf without such a key is unmarked.
 * @param unitsMax keys and revisions that end a step
 * @param visitor returns how many revisions it has handled
 * @returns after each step, whether another follows
 */
function* visitDeletedKeys(
  { tree, entries }: Index,
  unitsMax: number,
  visitor: (leaf: KeyLeaf, i: number) => number,
): Generator<boolean, void, void> {
  for (let next: string | undefined = ""; next !== undefined;) {
    const range = { start: next, end: undefined };
    let left = unitsMax;
    let bytes = 0;
    next = undefined;
    tree.walk(range, (leaf, from, to) => {
      let hasAny = from > 0;
      for (let i = from; i < to && leaf.isMarked; i++) {
        if (!entries.hasTombstone(leaf.valueAt(i))) continue;
        hasAny = true;
        if (left <= 0 || bytes >= STEP_KEY_BYTES) {
          next = leaf.keyAt(i);
          return false;
        }
        left -= 1 + visitor(leaf, i);
        bytes += leaf.keyLengthAt(i);
      }
      left -= leaf.isMarked ? MARKED_LEAF_UNITS : LEAF_UNITS;
      leaf.isMarked &&= hasAny;
      if (left <= 0) next = leaf.high;
      return left > 0;
    });
    yield next !== undefined;
  }
}

const TOMBSTONE_STEP_UNITS = 8_000;
/** Long keys end a step early, since each may become a string. */
const STEP_KEY_BYTES = 1024 ** 2;
/** Passing a leaf, and looking into one, take about as long as so many keys or revisions. */
const LEAF_UNITS = 1 / 8;
const MARKED_LEAF_UNITS = 6;
