/** Records in the forms in which the threads of engines hand them over (`fast-paths.ts`). */

/** Consecutive records in one piece of memory, which is the receiver's. */
export interface PackedRecords {
  readonly count: number;
  readonly bytes: Uint8Array;
  /**
   * Three positions in `bytes` a record: where its key begins, where its value begins (the key ends
   * there), where its value ends. At least `3 * count` numbers.
   */
  readonly bounds: Uint32Array;
  /** Each key was compared with the one before it, also that of the batch before. */
  readonly inOrder?: boolean | undefined;
  /** The same records as they are stored, compressed and with checksums; see `BatchMemory`. */
  readonly sealed?: PackedRecords | undefined;
  /**
   * Gives the memory back, for a later batch of the scan or to be freed at once. A reader of many
   * records who keeps no bytes should call it, once: nobody may look at the batch afterwards.
   */
  readonly recycle?: (() => void) | undefined;
}

/** Which pages a view should make of its records. */
export interface PagesRequest {
  readonly pageSize: number;
  /** Where the root bucket has to stand, if the pages before it leave room; else right behind them. */
  readonly rootPage: number | undefined;
  /** What the chunks are made in. */
  readonly memory: PagesMemory;
  /** In key order. With fewer records the pages fail with "CORRUPT" before they are complete. */
  readonly expected?: readonly ExpectedRecords[] | undefined;
}

/** What a scan of bucket "key" must find below `end`, from the end of the part before it on. */
export interface ExpectedRecords {
  readonly end: Uint8Array;
  readonly countMin: number;
}

/** Memory for chunks, which comes back when they have been used. */
export interface PagesMemory {
  /** All that came back and waits. */
  takeSpare(): ArrayBuffer[];
}

/** What the meta pages of a bolt file say of the pages after them. */
export interface PagesLayout {
  readonly rootPage: number;
  readonly pageCount: number;
}
