import type { MainRevision } from "@kvorum/base";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import type { RevisionCursor } from "../key-index/packed/revision-cursor.ts";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import { type RangeReader, readInTimeSlices, type SteppedRead } from "./time-slices.ts";

/** What one key takes in the engine, before compression. */
export interface KeySizes {
  /** The size of its newest record; 0 if the key is deleted. */
  readonly liveBytes: number;
  /** The size of its older records and tombstones. */
  readonly historyBytes: number;
  readonly revisions: number;
}

/**
 * Gets the keys in order, as latin1 strings. `sizes` is reused.
 * @param retainedBytes the size of the key's tombstone if the scanned revision wrote it, else 0.
 * It counts in `historyBytes`, but as in etcd a compaction keeps the tombstones of its own
 * revision.
 */
export type KeySizesVisitor = (key: string, sizes: KeySizes, retainedBytes: number) => void;

interface KeySizesQuery {
  /** Ascending and disjoint. */
  readonly ranges: readonly KeyRange[];
  readonly visitor: KeySizesVisitor;
  /** Gets the size of each past record, and the first revision at which a compaction deletes it. */
  readonly onPast?: (from: MainRevision, bytes: number) => void;
}

/** See `Store.visitKeySizes`. */
export function visitKeySizes(
  state: StoreState,
  query: KeySizesQuery,
  reader: RangeReader,
): MainRevision | Promise<MainRevision> {
  return readInTimeSlices(state, new KeySizesScan(state, query), state.currentRevision, reader);
}

/** A step may end inside a key, since one key can have millions of revisions. */
class KeySizesScan implements SteppedRead<MainRevision> {
  readonly #state: StoreState;
  readonly #query: KeySizesQuery;
  readonly #at: MainRevision;
  readonly #sizes = { liveBytes: 0, historyBytes: 0, revisions: 0 };
  #rangeIndex = 0;
  /** The key at which the last step ended. Its revisions up to `main` are in `#sizes`. */
  #paused: { readonly key: string; readonly main: MainRevision } | undefined;
  #unitsLeft = 0;

  constructor(state: StoreState, query: KeySizesQuery) {
    this.#state = state;
    this.#query = query;
    this.#at = state.currentRevision;
  }

  step(units: number): boolean {
    const { ranges } = this.#query;
    this.#unitsLeft = units;
    for (; this.#rangeIndex < ranges.length; this.#rangeIndex++) {
      const { start, end } = ranges[this.#rangeIndex]!;
      let resumed = this.#paused;
      this.#paused = undefined;
      this.#state.index.visitRevisions({ start: resumed?.key ?? start, end }, (key, cursor) => {
        // A compaction may have removed the key of the last step.
        const after = resumed?.key === key ? resumed.main : 0;
        resumed = undefined;
        return this.#addKey(key, cursor, after);
      });
      if (this.#paused !== undefined) return false;
    }
    return true;
  }

  response(): MainRevision {
    return this.#at;
  }

  /** @returns false if the step ends here */
  #addKey(key: string, cursor: RevisionCursor, after: MainRevision): boolean {
    const sizes = this.#sizes;
    if (after > 0) cursor.skipTowards(after);
    else sizes.liveBytes = sizes.historyBytes = sizes.revisions = 0;
    let retainedBytes = 0;
    for (let main = after; cursor.next();) {
      if (cursor.main <= after) continue;
      // After the scanned revision the key is complete, and a pause would lose `retainedBytes`.
      if (this.#unitsLeft <= 0 && cursor.main !== main && main !== this.#at) {
        this.#paused = { key, main };
        return false;
      }
      this.#unitsLeft -= limits.rangeFetchUnits + (main === after ? key.length >> 6 : 0);
      if (cursor.main > this.#at) break;
      main = cursor.main;
      const bytes = this.#state.records.sizes.of(main, cursor.sub);
      if (sizes.liveBytes > 0) this.#query.onPast?.(main, sizes.liveBytes);
      if (cursor.isTombstone) this.#query.onPast?.(main + 1, bytes);
      sizes.historyBytes += sizes.liveBytes + (cursor.isTombstone ? bytes : 0);
      sizes.liveBytes = cursor.isTombstone ? 0 : bytes;
      sizes.revisions++;
      retainedBytes = cursor.isTombstone && main === this.#at ? bytes : 0;
    }
    if (sizes.revisions > 0) this.#query.visitor(key, sizes, retainedBytes);
    return true;
  }
}
