import { EntryTable } from "./entry-table.ts";
import type { KeyTree } from "./key-tree.ts";
import { TreeFiller } from "./tree-filler.ts";

/**
 * Builds the parts of a `TreeIndex` from keys in strictly ascending order. Add a key's characters
 * to `keys` and its revisions to `entries`, then call `endKey`.
 */
export class IndexFiller {
  readonly keys = new TreeFiller();
  readonly entries = new EntryTable();
  #liveKeys = 0;

  endKey(handle: number): void {
    this.keys.endKey(handle);
    if (this.entries.isLive(handle)) this.#liveKeys++;
    if (this.entries.hasTombstone(handle)) this.keys.mark();
  }

  /** No more keys come. */
  end(): IndexParts {
    return { tree: this.keys.end(), entries: this.entries, liveKeys: this.#liveKeys };
  }
}

export interface IndexParts {
  /** From keys to handles of `entries`. A leaf is marked if one of its keys has a tombstone. */
  readonly tree: KeyTree;
  readonly entries: EntryTable;
  readonly liveKeys: number;
}
