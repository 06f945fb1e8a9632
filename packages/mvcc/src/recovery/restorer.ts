import type { FastBatch, FastView } from "@kvorum/backends";
import { REPAIR_MEMBER } from "@kvorum/base";
import { MvccError } from "../error.ts";
import { DELETED, type FoundRevision } from "../key-index/found-revision.ts";
import { orderOfTexts } from "../key-index/key-order.ts";
import type { EntryTable } from "../key-index/packed/entry-table.ts";
import { IndexFiller } from "../key-index/packed/index-filler.ts";
import { SUB_MAX } from "../key-index/packed/key-rows.ts";
import { TreeIndex } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import { KeyValueReader } from "../record/key-value.ts";
import { headOf, type RecordHead } from "../record/record-head.ts";
import type { RecordSizes } from "../record/record-sizes.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import type { Revision, RevisionGap, StrayRecord, Tombstone } from "../types.ts";
import { type DeltaFrame, headsIn } from "./checkpoint/delta-frame.ts";
import type { LoadedCheckpoint } from "./checkpoint/load-checkpoint.ts";

/** A record of bucket "key" as the index needs it. */
type RestoredRecord = FoundRevision & { lease: bigint };

/**
 * Adds records to the index block by block, each block in key order. The first block builds the
 * index in one go; later blocks walk it from leaf to leaf, which is several times faster than
 * inserting keys at random. A key's records stay in revision order. Given a checkpoint, it
 * continues from there.
 */
export class Restorer {
  readonly strays: StrayRecord[] = [];
  lastMain = 1;
  /** The newest run of revisions that have no record although a later revision has one. */
  lastGap: RevisionGap | undefined;
  readonly #reader = new KeyValueReader();
  /** Undefined before the first block. */
  #index: TreeIndex | undefined;
  /** Tombstones from the checkpoint's log, which are replayed as the scan passes them. */
  readonly #deletedSince: readonly Tombstone[];
  #nextDeleted = 0;
  /** Records up to here are known from the checkpoint and its delta. */
  #knownUpTo: number;
  /**
   * Whether the scan saw a record of `#knownUpTo`, which the engine holds unless a compaction has
   * passed it.
   */
  hasNewestKnown = false;
  #keys: string[] = [];
  #keyBytes = 0;
  /**
   * Main, sub, created and version of each record in the block. An object for each record would
   * outlive the young generation, and made a restore several times slower.
   */
  #numbers: number[] = [];
  #leases: bigint[] = [];
  /** Reused by `#recordAt`. */
  readonly #record: RestoredRecord = { main: 0, sub: 0, created: 0, version: 0, lease: 0n };
  readonly #sizes: RecordSizes;
  readonly #compactRevision: number;

  /**
   * @param checkpoint whose sizes `sizes` has; its index is taken over
   * @param compactRevision at which the caller will compact the index; -1 for none
   */
  constructor(sizes: RecordSizes, checkpoint?: LoadedCheckpoint, compactRevision = -1) {
    this.#compactRevision = compactRevision;
    this.#index = checkpoint?.index;
    this.#sizes = sizes;
    this.#deletedSince = checkpoint?.tombstones ?? [];
    this.#knownUpTo = checkpoint?.header.revision ?? -1;
    if (checkpoint === undefined) return;
    this.lastMain = this.#knownUpTo;
    for (const frame of checkpoint.delta.frames) this.#addHeads(frame);
  }

  /** An engine that is still to be checked is whole at the end of the scan. */
  async scan(view: FastView, signal?: AbortSignal, onBatch?: () => void): Promise<TreeIndex> {
    const start = encodeRevisionKey(Math.max(0, this.#knownUpTo), 0);
    for await (const batch of view.scan("key", { start })) {
      signal?.throwIfAborted();
      this.add(batch);
      batch.packed?.recycle?.();
      onBatch?.();
    }
    return this.end();
  }

  /** Adds the next records of bucket "key". @throws MvccError "CORRUPT" */
  add(batch: FastBatch): void {
    const cursor = new BatchCursor(batch);
    for (let i = 0; i < cursor.count; i++) {
      cursor.moveTo(i);
      const { main, sub, isTombstone } = cursor;
      if (main === this.#knownUpTo) {
        this.hasNewestKnown = true;
        continue;
      }
      if (main > 0) {
        if (main < this.lastMain || sub > SUB_MAX) throw misplaced({ main, sub }, this.lastMain);
        this.#gather(headOf(cursor, this.#reader));
        continue;
      }
      // Main revision 0 is no revision: etcd begins its scan at 1.
      this.#sizes.put(main, sub, cursor.bytes);
      this.strays.push({ main, sub, isTombstone });
    }
  }

  /**
   * No more records come. The index has the lease that each newest record names, even a lost one.
   */
  end(): TreeIndex {
    this.#gatherDeleted(Number.POSITIVE_INFINITY, 0);
    return this.#enterBlock();
  }

  #addHeads(frame: DeltaFrame): void {
    for (const head of headsIn(frame)) if (head.main > this.#knownUpTo) this.#gather(head);
    this.#knownUpTo = frame.upTo;
    this.lastMain = frame.upTo;
  }

  /** Replays the deleted tombstones that precede this revision, as if they were still stored. */
  #gatherDeleted(main: number, sub: number): void {
    while (this.#nextDeleted < this.#deletedSince.length) {
      const deleted = this.#deletedSince[this.#nextDeleted]!;
      if (deleted.main > main || (deleted.main === main && deleted.sub > sub)) return;
      this.#nextDeleted++;
      // This tombstone was logged, but is still stored.
      if (deleted.main === main && deleted.sub === sub) return;
      this.#pushTombstone(deleted.key, deleted.main, deleted.sub);
    }
  }

  #gather({ main, sub, isTombstone, key, created, version, lease, bytes }: RecordHead): void {
    this.#gatherDeleted(main, sub);
    this.#sizes.put(main, sub, bytes);
    if (main > this.lastMain + 1) this.lastGap = { first: this.lastMain + 1, last: main - 1 };
    this.lastMain = main;
    if (isTombstone) this.#pushTombstone(key, main, sub);
    else {
      this.#numbers.push(main, sub, created, version);
      this.#endRecord(key, lease);
    }
  }

  #pushTombstone(key: string, main: number, sub: number): void {
    this.#numbers.push(main, sub, DELETED, 0);
    this.#endRecord(key, 0n);
  }

  #endRecord(key: string, lease: bigint): void {
    this.#leases.push(lease);
    this.#keyBytes += key.length;
    const isFull = this.#keys.push(key) === limits.restoreBlockRecords;
    if (isFull || this.#keyBytes >= limits.restoreBlockKeyBytes) this.#enterBlock();
  }

  /** A record of the block. The object is valid until the next call. */
  #recordAt(i: number): RestoredRecord {
    const record = this.#record;
    const numbers = this.#numbers;
    record.main = numbers[4 * i]!;
    record.sub = numbers[4 * i + 1]!;
    record.created = numbers[4 * i + 2]!;
    record.version = numbers[4 * i + 3]!;
    record.lease = this.#leases[i]!;
    return record;
  }

  /** Adds a key's next record. @returns its handle from now on */
  #extend(entries: EntryTable, handle: number | undefined, record: RestoredRecord): number {
    const { main, sub, lease } = record;
    if (handle === undefined) return entries.add(undefined, record, lease);
    const isTombstone = record.created === DELETED;
    // A second tombstone in a row is redundant: etcd warns and continues. After a checkpoint,
    // though, it means that a compaction deleted the records between the two.
    if (isTombstone && !entries.isLive(handle) && this.#knownUpTo === -1) {
      this.strays.push({ main, sub, isTombstone });
      return handle;
    }
    const isOnePut = !entries.hasRevisionList(handle) && entries.isLive(handle);
    if (isTombstone || main > this.#compactRevision || !isOnePut) {
      return entries.add(handle, record, lease);
    }
    // Most changes after a checkpoint are compacted, so their keys need no revision list.
    const replaced = entries.newest(handle);
    this.#sizes.remove(replaced.main, replaced.sub);
    entries.free(handle);
    return entries.add(undefined, record, lease);
  }

  #enterBlock(): TreeIndex {
    const first = new IndexFiller();
    const order = orderOfTexts(this.#keys);
    // The records of the current key are at `order[from, to)`.
    let [from, to] = [0, 0];
    const extend = (entries: EntryTable, before: number | undefined): number => {
      let handle = before;
      for (let at = from; at < to; at++) {
        handle = this.#extend(entries, handle, this.#recordAt(order[at]!));
      }
      return handle!;
    };
    for (; from < order.length; from = to) {
      const key = this.#keys[order[from]!]!;
      to++;
      while (to < order.length && this.#keys[order[to]!] === key) to++;
      if (this.#index === undefined) {
        first.keys.characters.addText(key);
        first.endKey(extend(first.entries, undefined));
      } else this.#index.change(key, extend);
    }
    this.#index ??= new TreeIndex(first.end());
    this.#keys = [];
    this.#keyBytes = 0;
    this.#numbers = [];
    this.#leases = [];
    return this.#index;
  }
}

function misplaced({ main, sub }: Revision, lastMain: number): MvccError {
  const what = `a record of revision ${main}.${sub} can't follow revision ${lastMain}`;
  return new MvccError("CORRUPT", what, { remedy: REPAIR_MEMBER });
}
