import type { EntryTable } from "./entry-table.js";
import type { KeyTree } from "./key-tree.js";

/** A key that stands in `DeletedRows`. */
export interface DeletedKey {
  readonly key: string;
  readonly row: number;
}

export interface DeletedKeysRequest {
  /** Keys that were deleted later are left out. */
  readonly upTo: number;
  /** A step gives no more, and takes about as long as these would. */
  readonly keysMax: number;
}

/**
 * Yields the keys of all deleted rows, in key order and in steps. Only marked leaves are searched,
 * and a leaf without such a key is unmarked. The index may change between steps, which invalidates
 * the rows of the previous step.
 */
export function* deletedKeys(
  tree: KeyTree,
  entries: EntryTable,
  { upTo, keysMax }: DeletedKeysRequest,
): Generator<readonly DeletedKey[], void, void> {
  const rows = entries.deleted;
  for (let next: string | undefined = ""; next !== undefined && rows.count > 0; ) {
    const range = { start: next, end: undefined };
    const found: DeletedKey[] = [];
    let left = keysMax;
    let bytes = 0;
    next = undefined;
    tree.walk(range, (leaf, from, to) => {
      let hasAny = from > 0;
      for (let i = from; i < to && leaf.isMarked; i++) {
        const row = entries.deletedRowOf(leaf.valueAt(i));
        if (row === undefined) continue;
        hasAny = true;
        if (rows.deletedAt(row) > upTo) continue;
        const key = leaf.keyAt(i);
        if (found.length >= keysMax || bytes >= STEP_KEY_BYTES) {
          next = key;
          return false;
        }
        found.push({ key, row });
        bytes += key.length;
      }
      left -= leaf.isMarked ? MARKED_LEAF_COST_KEYS : LEAF_COST_KEYS;
      leaf.isMarked &&= hasAny;
      if (left <= 0) next = leaf.high;
      return left > 0;
    });
    yield found;
  }
}

/** Long keys end a step early, since each becomes a string. */
const STEP_KEY_BYTES = 1024 ** 2;
/** Passing a leaf, and looking into one, take about as long as compacting so many keys. */
const LEAF_COST_KEYS = 1 / 16;
const MARKED_LEAF_COST_KEYS = 2;
