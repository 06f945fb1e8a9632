import type { View } from "@kvorum/backends";
import type { BufferedStore } from "./buffered-store.js";
import type { RecordPlace } from "./record-arena.js";
import type { RecordSizes } from "./record-sizes.js";
import type { Revision } from "./types.js";
import type { WriteGeneration } from "./write-generation.js";

/**
 * The buffered engine with its fast path for the records of bucket "key". Implemented by
 * `BufferedBackend`.
 */
export interface RecordStore extends BufferedStore {
  /** Of bucket "key". Puts and deletions are counted here; the restore reports existing records. */
  readonly sizes: RecordSizes;
  /** `value` is copied. Records come in revision order. */
  putRecord(main: number, sub: number, value: Uint8Array, isTombstone: boolean): void;
  /**
   * As `putRecord`, of `length` bytes that the caller writes at once to where the result says; the
   * object is reused.
   */
  addRecord(main: number, sub: number, length: number, isTombstone: boolean): RecordPlace;
  /** Deletes a record that the engine has. */
  deleteRecord(main: number, sub: number, isTombstone: boolean): void;
  /** A copy of a record, put or tombstone, that no commit has settled yet. */
  bufferedRecord(main: number, sub: number): Uint8Array | undefined;
  /** A put's record from the engine; the bytes are the caller's. Sees settled commits only. */
  engineRecord(main: number, sub: number): Uint8Array | undefined;
  /** The engine's records came from the disk lately, and it can fetch many at once. Cheap. */
  readonly isCold: boolean;
  /** Has it fetch these records of puts, which are about to be read. */
  readAhead(revisions: readonly Revision[]): void;
  /** A frozen view of settled commits; unlike `view` it makes none. */
  engineView(): Promise<View>;
  /** The generations not yet settled, oldest first; the last takes new records. */
  unsettled(): readonly WriteGeneration[];
  /** How many records a compaction deletes before it asks for room again. */
  readonly deletionStep: number;
  /**
   * Resolves when the commit under way has settled; at once if `CommitBounds` allows more deletions.
   * It does not wait for all commits: where writes keep many waiting, a compaction would get nowhere.
   * @param pace a hurried compaction waits only beyond `limits.hurriedDeletions`
   * @throws MvccError "CLOSED" when the engine has failed
   */
  roomForDeletions(pace?: { readonly isHurried?: boolean }): Promise<void>;
  /**
   * Begins no further commit, since what is buffered may be half of a change, and tells the owner. Only
   * the first call counts.
   */
  fail(error: unknown): void;
  /** Gives back the memory that waits for the next records. */
  releaseSpareMemory(): void;
  /** `listener` may look at each generation that the engine has committed. At most one listener. */
  onCommitted(listener: (generation: WriteGeneration) => void): void;
  /**
   * `listener` gets each generation whose commit has settled, and releases it in the end. At most
   * one listener.
   */
  onSettled(listener: (generation: WriteGeneration) => void): void;
}
