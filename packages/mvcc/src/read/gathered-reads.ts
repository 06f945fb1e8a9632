import { bytesToLatin1 } from "@kvorum/base";
import { emptyRevision } from "../key-index/found-revision.js";
import type { KeyRange } from "../key-index/packed/key-tree.js";
import { limits } from "../limits.js";
import type { StoreState } from "../store-state.js";
import type { KeyAt, Revision } from "../types.js";

/** A read of the key `bytes[start, end)` that may be deferred. */
export interface GatheredRead {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  /** Called after the prefetch. The record is in memory unless the key has changed since. */
  fetched(): void;
}

/**
 * Batches reads of single keys whose records are on disk. Run one by one, each read would block the
 * event loop until its pages arrive. So the reads of a turn are deferred to its end, and then wait
 * for the disk together.
 */
export class GatheredReads {
  readonly #state: StoreState;
  #reads: GatheredRead[] = [];
  #revisions: Revision[] = [];

  constructor(state: StoreState) {
    this.#state = state;
  }

  /** @returns false when the read gains nothing by waiting, and is not taken */
  add(read: GatheredRead): boolean {
    const { index, reader, currentRevision, pins, clock } = this.#state;
    const { bytes, start, end } = read;
    const isFull = this.#reads.length === limits.readAheadRecords;
    if (isFull || reader.latest.find(bytes, start, end)) return false;
    const found = emptyRevision();
    if (!index.find(bytesToLatin1(bytes.subarray(start, end)), currentRevision, found))
      return false;
    if (reader.holds(found)) return false;
    this.#revisions.push(found);
    if (this.#reads.push(read) > 1) return true;
    // The pin keeps the store from closing.
    const release = pins.hold(currentRevision);
    clock.soon(() => this.#prefetch(release));
    return true;
  }

  #prefetch(release: () => void): void {
    const reads = this.#reads;
    const revisions = this.#revisions;
    this.#reads = [];
    this.#revisions = [];
    try {
      this.#state.records.readAhead(revisions);
      for (const read of reads) read.fetched();
    } finally {
      release();
    }
  }
}

/** Prefetches the first `keysMax` records of a range. */
export function prefetchRange(
  { index, reader, records }: StoreState,
  range: KeyRange,
  { at, keysMax }: { readonly at: number; readonly keysMax: number },
): void {
  if (!records.isCold) return;
  const found = emptyRevision();
  const revisions: Revision[] = [];
  let left = Math.min(keysMax, limits.readAheadRecords);
  index.visit(range, at, found, () => {
    if (!reader.holds(found)) revisions.push({ main: found.main, sub: found.sub });
    return --left > 0;
  });
  records.readAhead(revisions);
}

/** Prefetches the records that the keys had at the given revisions. */
export function prefetchKeys(state: StoreState, wanted: readonly KeyAt[]): void {
  const { index, compactRevision } = state;
  const revisions: Revision[] = [];
  for (const { key, main } of wanted) {
    const found = emptyRevision();
    if (main >= compactRevision && index.find(key, main, found)) revisions.push(found);
  }
  prefetchRevisions(state, revisions);
}

/** Prefetches those of the records that are not in memory. */
export function prefetchRevisions(
  { reader, records }: StoreState,
  revisions: readonly Revision[],
): void {
  records.readAhead(revisions.filter((revision) => !reader.holds(revision)));
}
