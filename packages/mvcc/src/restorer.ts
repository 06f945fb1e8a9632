import type { FastBatch, View } from "@kvorum/backends";
import type { LeaseId } from "@kvorum/base";
import { BatchCursor } from "./batch-cursor.js";
import { type AppendixFrame, headsIn } from "./checkpoint/appendix-frame.js";
import type { LoadedCheckpoint } from "./checkpoint/load-checkpoint.js";
import type { IndexEntry, Tombstone } from "./key-index.js";
import { orderOfTexts } from "./key-order.js";
import { KeyValueReader } from "./key-value.js";
import { limits } from "./limits.js";
import { headOf, type RecordHead } from "./record-head.js";
import type { RecordSizes } from "./record-sizes.js";
import { extendEntry, isRepeated, type RestoredRecord } from "./restored-entry.js";
import { encodeRevisionKey } from "./revision-key.js";
import { TreeIndex } from "./tree-index.js";
import type { LeaseAttachments, StrayRecord } from "./types.js";

/**
 * Enters records block by block, each block in key order: the first block makes the index in one
 * go, later ones walk it from leaf to leaf, which is several times faster than entering keys at
 * random. A key's records stay in revision order. With a checkpoint it goes on from there.
 */
export class Restorer {
  readonly index: TreeIndex;
  readonly strays: StrayRecord[] = [];
  lastMain = 1;
  readonly #reader = new KeyValueReader();
  #hasLoaded = false;
  /** Not met yet by the scan. */
  readonly #deletedSince: readonly Tombstone[];
  #nextDeleted = 0;
  /** Records up to here are known from the checkpoint and its appendix. */
  #knownUpTo: number;
  /** Of `#knownUpTo` itself, which stands in the engine unless a compaction has passed it. */
  hasNewestKnown = false;
  /** A newest record names a lease that doesn't exist: one of that name may be granted yet. */
  hasLostLeases = false;
  #keys: string[] = [];
  #records: RestoredRecord[] = [];
  readonly #sizes: RecordSizes;

  /** @param checkpoint whose sizes `sizes` has; its index is taken over */
  constructor(sizes: RecordSizes, checkpoint?: LoadedCheckpoint) {
    this.index = checkpoint?.index ?? new TreeIndex();
    this.#sizes = sizes;
    this.#deletedSince = checkpoint?.tombstones ?? [];
    this.#knownUpTo = checkpoint?.header.revision ?? -1;
    if (checkpoint === undefined) return;
    this.lastMain = this.#knownUpTo;
    this.#hasLoaded = true;
    for (const frame of checkpoint.appendix.frames) this.#addHeads(frame);
  }

  /** An engine that is still to be checked is whole at the end of the scan. */
  async scan(view: View): Promise<void> {
    const start = encodeRevisionKey(Math.max(0, this.#knownUpTo), 0);
    for await (const batch of view.scan("key", { start })) this.add(batch);
    this.end();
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

  /** No more records come. */
  end(): void {
    this.#gatherDeleted(Number.POSITIVE_INFINITY, 0);
    this.#enterBlock();
  }

  /** After `end`: until then the index has the lease that each newest record names, even a lost one. */
  attachLeases(leases: LeaseAttachments): void {
    // In blocks by lease, since the lessor keeps them in that order.
    const block = new Map<LeaseId, string[]>();
    const attachBlock = (): void => {
      for (const [lease, keys] of block) {
        for (const key of keys) leases.attach({ key, lease, previous: 0n });
      }
      block.clear();
    };
    let count = 0;
    this.index.checkLeases((key, lease) => {
      const keys = block.get(lease);
      if (keys !== undefined) keys.push(key);
      else if (leases.has(lease)) block.set(lease, [key]);
      else {
        this.hasLostLeases = true;
        return false;
      }
      if (++count % limits.restoreBlockRecords === 0) attachBlock();
      return true;
    });
    attachBlock();
  }

  #addHeads(frame: AppendixFrame): void {
    for (const head of headsIn(frame)) if (head.main > this.#knownUpTo) this.#gather(head);
    this.#knownUpTo = frame.upTo;
    this.lastMain = frame.upTo;
  }

  /** Tombstones that were deleted before this revision, as if they were still stored. */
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
    this.lastMain = main;
    const isCreation = version === 1 && created === main && sub === 0 && !isTombstone;
    const isShort = isCreation && lease === 0n;
    this.#push(key, isShort ? main : { main, sub, isTombstone, created, version, lease });
  }

  #push(key: string, record: RestoredRecord): void {
    this.#keys.push(key);
    if (this.#records.push(record) === limits.restoreBlockRecords) this.#enterBlock();
  }

  #enterBlock(): void {
    const isFirst = !this.#hasLoaded;
    const keys: string[] = [];
    const entries: IndexEntry[] = [];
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
          else entry = extendEntry(key, entry, record);
        }
        return entry!;
      };
      if (isFirst) {
        keys.push(key);
        entries.push(extend(undefined));
      } else this.index.change(key, extend);
    }
    if (isFirst) this.index.load(keys, entries);
    this.#hasLoaded = true;
    this.#keys = [];
    this.#records = [];
  }
}
