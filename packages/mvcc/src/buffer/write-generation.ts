import type { Bucket } from "@kvorum/backends";
import { bytesToLatin1, violated } from "@kvorum/base";
import { limits } from "../limits.ts";
import { lastAtOrBelow } from "../record/last-at-or-below.ts";
import { copyOf, RecordArena, type RecordLocation, type SlabPool } from "../record/record-arena.ts";
import type { StoredRecord } from "../record/record-head.ts";
import {
  isTombstoneKey,
  revisionKeyMain,
  revisionKeySub,
  storedBytes,
} from "../record/revision-key.ts";
import type { CommitOps } from "./commit-ops.ts";

/** A change of a bucket other than "key". */
interface BufferedChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/**
 * One generation of the write buffer. Revisions only grow, by one at a time, so the records of
 * bucket "key" lie in one array in revision order, and a record is found by two index operations:
 *
 *   starts    [ 0 | 1 | 4 | ... ]        starts[i]: where main revision firstMain + i begins
 *   addresses [ 7.0 | 8.0 8.1 8.2 | 9.0 ... ]
 *
 * Full 17-byte keys are built only for the commit. The bytes are in an arena; what outlives
 * the generation is a copy.
 */
export class WriteGeneration {
  #firstMain = 0;
  readonly #starts: number[] = [];
  /** Arena addresses, which are multiples of 4, plus 1 for a tombstone. */
  readonly #addresses: number[] = [];
  readonly #arena: RecordArena;
  /** Once settled: copies of the records that were already read, indexed like `#addresses`. */
  #copies: (Uint8Array | undefined)[] | undefined;
  /**
   * Records that a compaction deletes, two numbers each: main, then 2 * sub plus 1 for a tombstone.
   * A plain list, because they are many and never read.
   */
  readonly #deletedRecords: number[] = [];
  /** By bucket, then by latin1 key. */
  readonly #changes = new Map<Bucket, Map<string, BufferedChange>>();
  #changeCount = 0;
  /** The stored size of the records that this generation deletes. */
  deletedBytes = 0;
  #bytes = 0;
  #isSettled = false;

  constructor(slabs: SlabPool) {
    this.#arena = new RecordArena(slabs);
  }

  /** Operations that the commit of this generation makes. */
  get ops(): number {
    return this.#addresses.length + this.deletions + this.#changeCount;
  }

  /** How many records it deletes. */
  get deletions(): number {
    return this.#deletedRecords.length / 2;
  }

  get recordCount(): number {
    return this.#addresses.length;
  }

  /** The approximate memory that this generation retains. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The first main revision of its records; undefined when it holds none. */
  get firstMain(): number | undefined {
    return this.#starts.length === 0 ? undefined : this.#firstMain;
  }

  /** The main revision after the last of its records. */
  get endMain(): number {
    return this.#firstMain + this.#starts.length;
  }

  /**
   * Records must come in revision order, with no gaps between the subs of a main.
   * @returns where to write the record. Write it at once: the object is reused.
   */
  addRecord(main: number, sub: number, length: number, isTombstone: boolean): RecordLocation {
    const starts = this.#starts;
    if (sub === 0) {
      if (starts.length === 0) this.#firstMain = main;
      if (main < this.endMain) violated(`revision ${main} written after ${this.endMain - 1}`);
      for (let at = this.endMain; at <= main; at++) starts.push(this.#addresses.length);
    }
    const subNext = this.#addresses.length - starts[starts.length - 1]!;
    if (main !== this.endMain - 1 || sub !== subNext) {
      violated(`revision ${main}.${sub} written out of order`);
    }
    const address = this.#arena.reserve(length);
    this.#addresses.push(isTombstone ? address + TOMBSTONE_BIT : address);
    this.#bytes += length + limits.recordOverheadBytes;
    return this.#arena.place(address);
  }

  /** Deletes a record of an older generation. */
  deleteRecord(main: number, sub: number, isTombstone: boolean): void {
    this.#deletedRecords.push(main, 2 * sub + Number(isTombstone));
    this.#bytes += DELETION_BYTES;
  }

  isRecordDeleted(main: number, sub: number): boolean {
    const deleted = this.#deletedRecords;
    for (let i = 0; i < deleted.length; i += 2) {
      if (deleted[i] === main && Math.floor(deleted[i + 1]! / 2) === sub) return true;
    }
    return false;
  }

  /** Where a record is, until `settle` or `release`. The object is reused. */
  locate(main: number, sub: number): RecordLocation | undefined {
    const at = this.#indexOf(main, sub);
    return at === -1 ? undefined : this.#arena.place(this.#addressAt(at));
  }

  /** Returns a copy that outlives the generation. Once that has settled, readers share the copy. */
  record(main: number, sub: number): Uint8Array | undefined {
    const at = this.#indexOf(main, sub);
    if (at === -1) return undefined;
    const known = this.#copies?.[at];
    if (known !== undefined) return known;
    if (!this.#isSettled) return copyOf(this.#arena.place(this.#addressAt(at)));
    const copy = this.#arena.lastingCopy(this.#addressAt(at));
    this.#copies ??= new Array<Uint8Array | undefined>(this.#addresses.length);
    this.#copies[at] = copy;
    return copy;
  }

  /** Returns a record of this generation without copying it. Valid until `settle`. */
  storedAt(main: number, sub: number): StoredRecord {
    const at = this.#starts[main - this.#firstMain]! + sub;
    const isTombstone = this.#isTombstoneAt(at);
    const { bytes: recordBytes, start, end } = this.#arena.place(this.#addressAt(at));
    const bytes = storedBytes(end - start, isTombstone);
    return { main, sub, isTombstone, bytes, recordBytes, recordStart: start, recordEnd: end };
  }

  /** Records of one main revision; 0 when it has none here. */
  subCount(main: number): number {
    const i = main - this.#firstMain;
    return i < 0 || i >= this.#starts.length ? 0 : this.#endOf(i) - this.#starts[i]!;
  }

  isTombstone(main: number, sub: number): boolean {
    return this.#isTombstoneAt(this.#starts[main - this.#firstMain]! + sub);
  }

  /** Takes ownership of both byte arrays; `value` undefined deletes. */
  change(bucket: Bucket, key: Uint8Array, value: Uint8Array | undefined): void {
    let bucketChanges = this.#changes.get(bucket);
    if (bucketChanges === undefined) {
      bucketChanges = new Map();
      this.#changes.set(bucket, bucketChanges);
    }
    const text = bytesToLatin1(key);
    const previous = bucketChanges.get(text);
    bucketChanges.set(text, { key, value });
    if (previous === undefined) this.#changeCount++;
    else this.#bytes -= changeBytes(previous);
    this.#bytes += changeBytes({ key, value });
  }

  /** @returns undefined if this generation has no change; a change without value is a deletion */
  changed(bucket: Bucket, key: Uint8Array): { readonly value: Uint8Array | undefined } | undefined {
    return this.#changes.get(bucket)?.get(bytesToLatin1(key));
  }

  /** The contents of a bucket (never "key"), assuming the engine was empty before this commit. */
  puts(bucket: Bucket): (readonly [Uint8Array, Uint8Array])[] {
    const changes = [...(this.#changes.get(bucket) ?? [])].sort(([a], [b]) => (a < b ? -1 : 1));
    return changes.flatMap(([, { key, value }]) => (value === undefined ? [] : [[key, value]]));
  }

  /** Like `record`, but takes a full key of bucket "key" instead of a revision. */
  recordOfKey(key: Uint8Array): Uint8Array | undefined {
    const main = revisionKeyMain(key);
    const sub = revisionKeySub(key);
    const record = this.record(main, sub);
    if (record === undefined) return undefined;
    return this.isTombstone(main, sub) === isTombstoneKey(key) ? record : undefined;
  }

  /**
   * Adds about `most` operations of the commit to `ops`, starting at index `from`. The order is:
   * records, record deletions, changes of other buckets. They are valid until `settle`.
   * @returns the next index; `this.ops` at the end
   */
  addOps(ops: CommitOps, from: number, most: number): number {
    const end = Math.min(this.ops, from + most);
    const recordCount = this.#addresses.length;
    const recordsEnd = Math.min(end, recordCount);
    if (from < recordsEnd) this.#addRecordOps(ops, from, recordsEnd);
    const deleted = this.#deletedRecords;
    const deletionsEnd = Math.min(2 * (end - recordCount), deleted.length);
    for (let i = Math.max(0, 2 * (from - recordCount)); i < deletionsEnd; i += 2) {
      const rest = deleted[i + 1]!;
      ops.addRecord(deleted[i]!, Math.floor(rest / 2), undefined, rest % 2 === 1);
    }
    if (end < recordCount + deleted.length / 2) return end;
    for (const [bucket, changes] of this.#changes) {
      for (const { key, value } of changes.values()) ops.add({ bucket, key, value });
    }
    return this.ops;
  }

  /** Call it after the commit. Only the records are kept, for `RecentCommits`. */
  settle(): void {
    this.#isSettled = true;
    this.#arena.settle();
    this.#changes.clear();
    this.#changeCount = 0;
    this.#deletedRecords.length = 0;
  }

  /** Frees the memory of a settled generation that is no longer used. */
  release(): void {
    this.#arena.release();
  }

  #addRecordOps(ops: CommitOps, from: number, end: number): void {
    const starts = this.#starts;
    let i = lastAtOrBelow(starts, starts.length, from);
    for (let at = from; at < end; at++) {
      while (i + 1 < starts.length && starts[i + 1]! <= at) i++;
      const record = this.#arena.view(this.#addressAt(at));
      ops.addRecord(this.#firstMain + i, at - starts[i]!, record, this.#isTombstoneAt(at));
    }
  }

  /** The record's index in `#addresses`; -1 if it is not here. */
  #indexOf(main: number, sub: number): number {
    const i = main - this.#firstMain;
    if (i < 0 || i >= this.#starts.length) return -1;
    const at = this.#starts[i]! + sub;
    return at < this.#endOf(i) ? at : -1;
  }

  #endOf(i: number): number {
    return i + 1 < this.#starts.length ? this.#starts[i + 1]! : this.#addresses.length;
  }

  #addressAt(at: number): number {
    const address = this.#addresses[at]!;
    return address - (address & TOMBSTONE_BIT);
  }

  #isTombstoneAt(at: number): boolean {
    return (this.#addresses[at]! & TOMBSTONE_BIT) !== 0;
  }
}

const TOMBSTONE_BIT = 1;

/** Two numbers in an array that grows by 50 % at a time. */
const DELETION_BYTES = 24;

function changeBytes({ key, value }: BufferedChange): number {
  return key.length + (value?.length ?? 0) + 2 * limits.recordOverheadBytes;
}
