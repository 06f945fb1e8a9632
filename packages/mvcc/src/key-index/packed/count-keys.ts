import type { EntryTable } from "./entry-table.ts";
import type { Census, KeyLeaf } from "./key-leaf.ts";
import type { KeyRange, KeyTree } from "./key-tree.ts";

export interface CountRequest {
  readonly range: KeyRange;
  readonly at: number;
  /** Counting stops at the end of the leaf in which this many keys have been examined. */
  readonly keysMax: number;
}

/**
 * Counts the keys of a range that existed at a revision, as every range response must. A leaf in
 * which no key has been created or deleted since then is counted once and caches the result: most
 * changes are updates.
 * @returns the count, and where to go on, or undefined at the end
 */
export function countKeys(
  tree: KeyTree,
  entries: EntryTable,
  { range, at, keysMax }: CountRequest,
): { count: number; next: string | undefined } {
  let count = 0;
  let left = keysMax;
  let next: string | undefined;
  tree.walk(range, (leaf, from, to) => {
    const isWhole = to - from === leaf.count;
    if (isWhole && leaf.census === undefined) {
      leaf.census = censusOf(leaf, entries);
      left -= leaf.count;
    }
    if (isWhole && leaf.census!.since <= at) count += leaf.census!.liveKeys;
    else {
      for (let i = from; i < to; i++) if (entries.exists(leaf.valueAt(i), at)) count++;
      left -= to - from;
    }
    left -= LEAF_COST_KEYS;
    if (left <= 0 && to === leaf.count) next = leaf.high;
    return left > 0;
  });
  return { count, next };
}

/** Passing a leaf takes about as long as looking at so many keys. */
const LEAF_COST_KEYS = 4;

export function censusOf(leaf: KeyLeaf, entries: EntryTable): Census {
  let liveKeys = 0;
  let since = 0;
  for (let i = 0; i < leaf.count; i++) {
    const handle = leaf.valueAt(i);
    if (entries.isLive(handle)) liveKeys++;
    since = Math.max(since, entries.steadySince(handle));
  }
  return { liveKeys, since };
}
