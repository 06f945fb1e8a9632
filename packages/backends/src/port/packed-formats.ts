/** The formats in which engine threads hand over records. */

/** Consecutive records in one buffer, which the receiver owns. */
export interface PackedRecords {
  readonly count: number;
  readonly bytes: Uint8Array;
  /**
   * Three offsets into `bytes` per record: key start, value start (also the key's end) and value
   * end. At least `3 * count` numbers.
   */
  readonly bounds: Uint32Array;
  /** The key order was already checked, also against the previous batch. */
  readonly inOrder?: boolean | undefined;
  /** The same records as they are stored, compressed and with checksums. */
  readonly sealed?: PackedRecords | undefined;
  /**
   * Releases the buffer, for reuse by the scan or to be freed at once. A bulk reader that keeps no
   * bytes should call it, once. The batch must not be used afterwards.
   */
  readonly recycle?: (() => void) | undefined;
}

/** Which pages a view should make of its records. */
export interface PagesRequest {
  readonly pageSize: number;
  /** The page for the root bucket, if the other pages fit before it; otherwise it follows them. */
  readonly rootPage: number | undefined;
  /** The buffer pool for the chunks. */
  readonly memory: PagesMemory;
  /** In key order. With fewer records the pages fail with "CORRUPT" before they are complete. */
  readonly expected?: readonly ExpectedRecords[] | undefined;
}

/** A scan of bucket "key" must find `countMin` records between the previous `end` and this one. */
export interface ExpectedRecords {
  readonly end: Uint8Array;
  readonly countMin: number;
}

/** A pool of chunk buffers, which the consumer returns after use. */
export interface PagesMemory {
  /** Takes all buffers that have been returned. */
  takeSpare(): ArrayBuffer[];
}

/** What the meta pages of a bolt file say of the pages after them. */
export interface PagesLayout {
  readonly rootPage: number;
  readonly pageCount: number;
}

/**
 * How the blocks of a record stream are compressed; "none" is for a stream that stays in the process. With
 * "+sealed", values that are stored compressed may be sent unchanged.
 */
export type Coding = `${"none" | "zstd"}${"" | "+sealed"}`;

/** A file whose first `sizeBytes` are sent; they don't change meanwhile. */
export interface SentFile {
  readonly owner: FileOwner;
  /** What the receiver calls it: letters, digits, dots and dashes. */
  readonly name: string;
  readonly sizeBytes: number;
  /** Fills `into` from `position` on, and returns the count; less only at the file's end. */
  read(into: Buffer, position: number): number | Promise<number>;
}

/** Whether a sent file belongs to the store or to its index checkpoint. */
export type FileOwner = "engine" | "checkpoint";
