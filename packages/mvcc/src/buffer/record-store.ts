import type { View } from "@kvorum/backends";
import type { StoreDigest } from "@kvorum/backends/digest";
import type { RecordLocation } from "../record/record-arena.ts";
import type { RecordSizes } from "../record/record-sizes.ts";
import type { Revision } from "../types.ts";
import type { BufferedStore } from "./buffered-store.ts";
import type { WriteGeneration } from "./write-generation.ts";

/**
 * The buffered engine with its fast path for the records of bucket "key". Implemented by
 * `BufferedBackend`.
 */
export interface RecordStore extends BufferedStore {
  /**
   * Record sizes in bucket "key". Puts and deletions are counted here; the restore reports existing
   * records.
   */
  readonly sizes: RecordSizes;
  /**
   * What the store should hold, which each commit writes with `consistent_index`. It continues from
   * the stored digest, and only writes change it. So no commit hides what the engine has lost.
   * Undefined if the store has none yet; the restore then sets it.
   */
  digest: StoreDigest | undefined;
  /** `value` is copied. Records come in revision order. */
  putRecord(main: number, sub: number, value: Uint8Array, isTombstone: boolean): void;
  /**
   * Like `putRecord`, but reserves `length` bytes, which the caller must fill at once. The returned
   * object is reused.
   */
  addRecord(main: number, sub: number, length: number, isTombstone: boolean): RecordLocation;
  /**
   * Begins no further commit until `releaseCommits`, since the buffer holds half a revision. Flushes
   * and views wait. Commits that were sealed before go on.
   */
  holdCommits(): void;
  /** The next commit is sealed in a later turn, so it has all that is written in this one. */
  releaseCommits(): void;
  /** Ends the active generation at once. Call it only as the last write of an entry. */
  sealNow(): void;
  /** Deletes a record that the engine has. */
  deleteRecord(main: number, sub: number, isTombstone: boolean): void;
  /** The buffered bytes at which writes stop. */
  readonly bufferedBytesMax: number;
  /** Where a record is, put or tombstone, that no commit has settled yet. The object is reused. */
  locateBuffered(main: number, sub: number): RecordLocation | undefined;
  /** A copy of such a record. */
  bufferedRecord(main: number, sub: number): Uint8Array | undefined;
  /**
   * A put's record from the engine; the bytes are the caller's. Sees settled commits only.
   * @param caller see `FastBackend.get`
   */
  engineRecord(main: number, sub: number, caller?: Borrower): Uint8Array | undefined;
  /** See `FastBackend.hasCheapReads`. */
  readonly hasCheapReads: boolean;
  /** Whether the engine has `getMany`. */
  readonly readsMany: boolean;
  /** Like `engineRecord` for each, if `readsMany`. */
  engineRecords(revisions: readonly Revision[]): (Uint8Array | undefined)[];
  /** Recent reads went to the disk, and the engine can prefetch. Cheap to call. */
  readonly isCold: boolean;
  /** Prefetches the records of these puts; see `FastBackend.readAhead`. */
  readAhead(
    revisions: readonly Revision[],
    caller?: { readonly waits: boolean },
  ): void | Promise<void>;
  /** A frozen view of the settled commits. Unlike `view`, it does not flush. */
  engineView(): Promise<View>;
  /** The generations not yet settled, oldest first; the last takes new records. */
  unsettled(): readonly WriteGeneration[];
  /** How many records a compaction deletes before it calls `throttleDeletions` again. */
  readonly deletionStep: number;
  /**
   * Backpressure for compactions. Resolves at once if `CommitBounds` allows more deletions,
   * otherwise when the commit in flight has settled. Waiting for all commits would starve a
   * compaction under heavy writes.
   * @param pace an urgent compaction waits only beyond `limits.urgentDeletions`
   * @throws MvccError "CLOSED" when the engine has failed
   */
  throttleDeletions(pace?: { readonly skipsPauses?: boolean }): Promise<void>;
  /**
   * Stops committing, since the buffer may hold half of a change, and notifies the owner. Only the
   * first call counts.
   */
  fail(error: unknown): void;
  /** Releases the memory pooled for future records. */
  releaseSpareMemory(): void;
  /** `listener` may look at each generation that the engine has committed. At most one listener. */
  onCommitted(listener: (generation: WriteGeneration) => void): void;
  /**
   * `listener` gets each generation whose commit has settled, and releases it in the end. At most
   * one listener.
   */
  onSettled(listener: (generation: WriteGeneration) => void): void;
}

/** A reader that may be done with a record before the engine's next read. */
export interface Borrower {
  readonly borrows: boolean;
}
