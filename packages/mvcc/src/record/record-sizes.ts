import type { StoreDigest } from "@kvorum/backends/digest";
import type { Revision } from "../types.ts";
import { SizesByRevision, type Weight } from "./sizes-by-revision.ts";

/** A number of records, and the bytes of their keys and values. */
export interface RecordTotal {
  readonly count: number;
  readonly bytes: number;
}

/**
 * Tracks the number and size of the records in bucket "key" without a scan: they are counted when
 * the store is opened, and at each put and deletion. This gives an upper bound for the size of a
 * snapshot before it is made, and tells whether a scan has left records out.
 */
export class RecordSizes {
  #put = { count: 0, bytes: 0 };
  #removed = { count: 0, bytes: 0 };
  #byRevision = new SizesByRevision();
  #lastPutMain = -1;
  #lastRemovedMain = -1;
  /**
   * Records up to this revision may be counted although the engine has deleted them: the count came
   * from the checkpoint of a store without a digest, and a compaction was left unfinished. Always -1
   * for a store that is in use.
   */
  maybeDeletedUpTo = -1;

  /** The highest revision of which a record was put; -1 for none. */
  get lastPutMain(): number {
    return this.#lastPutMain;
  }

  /** The highest revision of which a record was or may have been removed; -1 for none. */
  get lastRemovedMain(): number {
    return Math.max(this.#lastRemovedMain, this.maybeDeletedUpTo);
  }

  /** The size of all stored records. */
  get heldBytes(): number {
    return this.#put.bytes - this.#removed.bytes;
  }

  get heldCount(): number {
    return this.#put.count - this.#removed.count;
  }

  /** All records that were ever put. */
  get totalPut(): RecordTotal {
    return { ...this.#put };
  }

  /** The bytes of one record's key and value; 0 when it is not held. */
  of(main: number, sub: number): number {
    return this.#byRevision.of(main, sub);
  }

  /** How many records in `[from, to)` the engine must have, once they are committed. */
  countStored(from: Revision, to: Revision): number {
    const start =
      from.main > this.maybeDeletedUpTo ? from : { main: this.maybeDeletedUpTo + 1, sub: 0 };
    return this.#byRevision.count(start, to);
  }

  /** As `SizesByRevision.endOf`. */
  endOf(from: Revision, weight: Weight): number {
    return this.#byRevision.endOf(from, weight);
  }

  /** As `SizesByRevision.visitBlock`. */
  visitBlock(
    at: number,
    upTo: number,
    visitor: (main: number, sub: number, bytes: number) => void,
  ): number | undefined {
    return this.#byRevision.visitBlock(at, upTo, visitor);
  }

  /** Adds all records that are held to the digest. */
  addTo(digest: StoreDigest): void {
    const add = (main: number, sub: number, bytes: number) => digest.addRevision(main, sub, bytes);
    for (let at: number | undefined = 0; at !== undefined;) {
      at = this.visitBlock(at, Number.POSITIVE_INFINITY, add);
    }
  }

  /** Forgets all records. */
  clear(): void {
    this.#put = { count: 0, bytes: 0 };
    this.#removed = { count: 0, bytes: 0 };
    this.#byRevision = new SizesByRevision();
    this.#lastPutMain = -1;
    this.#lastRemovedMain = -1;
    this.maybeDeletedUpTo = -1;
  }

  /** Records come in revision order. @param bytes the size of key and value */
  put(main: number, sub: number, bytes: number): void {
    this.#byRevision.add(main, sub, bytes);
    this.#lastPutMain = main;
    this.#put.count++;
    this.#put.bytes += bytes;
  }

  /** @returns the record's size; 0, with no effect, if it was already removed */
  remove(main: number, sub: number): number {
    const bytes = this.#byRevision.take(main, sub);
    if (bytes === 0) return 0;
    this.#lastRemovedMain = Math.max(this.#lastRemovedMain, main);
    this.#removed.count++;
    this.#removed.bytes += bytes;
    return bytes;
  }

  /** What was removed until now, for `heldSince`. */
  removed(): RecordTotal {
    return { ...this.#removed };
  }

  /**
   * An upper bound for a view opened between `removed` and now. Later puts count, and later
   * deletions don't.
   */
  heldSince(removed: RecordTotal): RecordTotal {
    return { count: this.#put.count - removed.count, bytes: this.#put.bytes - removed.bytes };
  }
}
