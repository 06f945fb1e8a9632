import type { FastBatch, View } from "@kvorum/backends";
import { BatchCursor } from "./batch-cursor.js";
import { type AppendixFrame, headsIn } from "./checkpoint/appendix-frame.js";
import type { LoadedCheckpoint } from "./checkpoint/load-checkpoint.js";
import type { IndexEntry, Tombstone } from "./key-index.js";
import { orderOfTexts } from "./key-order.js";
import { KeyValueReader } from "./key-value.js";
import { limits } from "./limits.js";
import { IndexFiller } from "./packed/index-filler.js";
import { headOf, type RecordHead } from "./record-head.js";
import type { RecordSizes } from "./record-sizes.js";
import { extendEntry, isRepeated, type RestoredRecord, replaces } from "./restored-entry.js";
import { encodeRevisionKey } from "./revision-key.js";
import { TreeIndex } from "./tree-index.js";
import type { RevisionGap, StrayRecord } from "./types.js";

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
  /** Not met yet by the scan. */
  readonly #deletedSince: readonly Tombstone[];
  #nextDeleted = 0;
  /** Records up to here are known from the checkpoint and its appendix. */
  #knownUpTo: number;
  /**
   * Whether the scan saw a record of `#knownUpTo`, which the engine holds unless a compaction has
   * passed it.
   */
  hasNewestKnown = false;
  #keys: string[] = [];
  #keyBytes = 0;
  #records: RestoredRecord[] = [];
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
    for (const frame of checkpoint.appendix.frames) this.#addHeads(frame);
  }

  /** An engine that is still to be checked is whole at the end of the scan. */
  async scan(view: View, signal?: AbortSignal): Promise<TreeIndex> {
    const start = encodeRevisionKey(Math.max(0, this.#knownUpTo), 0);
    for await (const batch of view.scan("key", { start })) {
      signal?.throwIfAborted();
      this.add(batch);
    }
    return this.end();
  }

  /** The next records of bucket "key"; gives their memory back. */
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
        this.#gather(headOf(cursor, this.#reader));
        continue;
      }
      // Main revision 0 is no revision: etcd begins its scan at 1.
      this.#sizes.put(main, sub, cursor.bytes);
      this.strays.push({ main, sub, isTombstone });
    }
    cursor.recycle();
  }

  /** No more records come. The index has the lease that each newest record names, even a lost one. */
  end(): TreeIndex {
    this.#gatherDeleted(Number.POSITIVE_INFINITY, 0);
    return this.#enterBlock();
  }

  #addHeads(frame: AppendixFrame): void {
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
      // Noted, and not deleted yet.
      if (deleted.main === main && deleted.sub === sub) return;
      this.#push(deleted.key, {
        main: deleted.main,
        sub: deleted.sub,
        isTombstone: true,
        created: 0,
        version: 0,
        lease: 0n,
      });
    }
  }

  #gather({ main, sub, isTombstone, key, created, version, lease, bytes }: RecordHead): void {
    this.#gatherDeleted(main, sub);
    this.#sizes.put(main, sub, bytes);
    if (main > this.lastMain + 1) this.lastGap = { first: this.lastMain + 1, last: main - 1 };
    this.lastMain = main;
    const isCreation = version === 1 && created === main && sub === 0 && !isTombstone;
    const isShort = isCreation && lease === 0n;
    this.#push(key, isShort ? main : { main, sub, isTombstone, created, version, lease });
  }

  #push(key: string, record: RestoredRecord): void {
    this.#keys.push(key);
    this.#keyBytes += key.length;
    const isFull = this.#records.push(record) === limits.restoreBlockRecords;
    if (isFull || this.#keyBytes >= limits.restoreBlockKeyBytes) this.#enterBlock();
  }

  /** Most changes behind a checkpoint are compacted, and their keys need no history. */
  #extend(key: string, entry: IndexEntry | undefined, record: RestoredRecord): IndexEntry {
    if (entry === undefined || !replaces(record, entry, this.#compactRevision))
      return extendEntry(key, entry, record);
    if (typeof entry === "number") this.#sizes.remove(entry, 0);
    else this.#sizes.remove(entry.main, entry.sub);
    return extendEntry(key, undefined, record);
  }

  #enterBlock(): TreeIndex {
    const first = new IndexFiller();
    const order = orderOfTexts(this.#keys);
    for (let i = 0; i < order.length; ) {
      const key = this.#keys[order[i]!]!;
      const from = i;
      while (i < order.length && this.#keys[order[i]!] === key) i++;
      const extend = (before: IndexEntry | undefined): IndexEntry => {
        let entry = before;
        for (let at = from; at < i; at++) {
          const record = this.#records[order[at]!]!;
          // Behind a checkpoint, a compaction has deleted what stood between two tombstones.
          if (this.#knownUpTo === -1 && isRepeated(entry, record))
            this.strays.push(record as StrayRecord);
          else entry = this.#extend(key, entry, record);
        }
        return entry!;
      };
      if (this.#index === undefined) {
        first.keys.characters.addText(key);
        first.endKey(extend(undefined));
      } else this.#index.change(key, extend);
    }
    this.#index ??= new TreeIndex(first.end());
    this.#keys = [];
    this.#keyBytes = 0;
    this.#records = [];
    return this.#index;
  }
}
