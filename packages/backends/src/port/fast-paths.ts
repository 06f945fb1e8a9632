import type {
  Coding,
  ExpectedRecords,
  PackedRecords,
  PagesLayout,
  PagesMemory,
  PagesRequest,
} from "./packed-formats.ts";
import type {
  Backend,
  Bucket,
  Engine,
  Op,
  OpenOptions,
  ScanBatch,
  ScanRange,
  View,
} from "./port.ts";

/**
 * Optional fast paths of the built-in engines. They are not part of the port: an engine without
 * them behaves the same, and every caller has a fallback.
 */

/** An engine whose stores can be sent as raw files, or bulk-loaded. */
export interface FastEngine extends Engine {
  /**
   * Identifies the file format, if the engine's views have `files`. An engine with the same name
   * and format can open them. Pays off for compressed files: sending records would decompress and
   * recompress them.
   */
  readonly fileForm?: string;
  /** Creates a store in an empty directory, to load a snapshot. Once closed, `open` can open it. */
  openToFill?(options: OpenOptions): Promise<FillingStore>;
  /** Opens a damaged store that `open` may refuse, for reading. It changes none of its data. */
  openRemains?(directory: string): Promise<Remains>;
  /** The filling store compresses values, and accepts a `CompressedOp` to skip that work. */
  readonly takesCompressed?: boolean;
  /** The text after "?" that `loadEngine` configured it with. Set for built-in engines only. */
  readonly settings?: string;
}

/** A put whose value another store may have compressed already. */
export interface CompressedOp extends Op {
  /** The bytes to store for `value`: its frame and checksum, already verified by the caller. */
  readonly compressed?: Uint8Array | undefined;
}

/**
 * A store being bulk-loaded. It is useless until complete, so a crash may leave it in any state.
 */
export interface FillingStore {
  /** Like `FastBackend.commit`, one call at a time, but not yet durable. */
  commit(ops: readonly CompressedOp[]): Promise<void>;
  /** Like `FastBackend.commitInParts`. */
  commitInParts?(bytes: number): CommitInParts;
  /** Resolves when everything is durable; call it once. @throws BackendError "IO" | "NO_SPACE" */
  close(): Promise<void>;
}

/**
 * A store that can read or prefetch many records at once, where `get` takes one. It can also release
 * a commit's operations early.
 */
export interface FastBackend extends Backend {
  /** @param caller with `borrows`, any later call of any store may overwrite the value */
  get(
    bucket: Bucket,
    key: Uint8Array,
    caller?: { readonly borrows: boolean },
  ): Uint8Array | undefined;
  /**
   * A borrowed `get` costs little more than a copy of the value, as from a memory map. The store
   * then caches long records for its ranges only if most reads would hit.
   */
  readonly hasCheapReads?: boolean;
  /**
   * Like `get` for each of these keys of bucket "key". The values may share one buffer.
   * @param keys at least one, all of the same length; borrowed for the call
   * @throws BackendError as `get`
   */
  getMany?(keys: readonly Buffer[]): (Uint8Array | undefined)[];
  /**
   * @param onCopied may be called, once, when `ops` are no longer borrowed. Holding thousands of
   *   objects until the disk sync would promote them to the GC's old generation.
   */
  commit(ops: readonly Op[], onCopied?: () => void): Promise<void>;
  /**
   * Begins a very large commit, where one object per operation would take several times its bytes.
   * @param bytes to reserve: keys and values, plus 16 per operation. Too few cost a copy
   */
  commitInParts?(bytes: number): CommitInParts;
  /** @param wishes `files` asks for a view with `files`, which may cost more than a plain one */
  view(wishes?: { readonly files: boolean }): Promise<FastView>;
  /** Whether recent reads missed the page cache. Cheap. */
  readonly isCold?: boolean;
  /**
   * While `isCold`, prefetches these records of bucket "key", or most of them, into the page cache.
   * Missing keys are harmless.
   * @param caller says whether it waits for a promise; otherwise it reads the records at once
   * @returns a promise, which never rejects, if other threads do the reading
   * @throws BackendError as `get`
   */
  readAhead?(keys: readonly Buffer[], caller?: { readonly waits: boolean }): void | Promise<void>;
  /** Called after each commit, for a store whose blind deletes can't tell how much they free. */
  noteDeleted?(records: DeletedRecords): void;
}

/** Sizes of keys and values in the bucket "key", before any compression. */
export interface DeletedRecords {
  /** Bytes that one commit deleted. */
  readonly bytes: number;
  /** Bytes of all remaining records. */
  readonly leftBytes: number;
}

/** A commit that is built incrementally. The store sees none of it before `commit`. */
export interface CommitInParts {
  /** Appends operations, copying them at once. The key limits of `Op` apply. */
  add(ops: readonly Op[]): void;
  /** The same for a put of each of these records. */
  addRecords(bucket: Bucket, records: PackedRecords): void;
  /** Commits all of them, like `Backend.commit`; call it once. */
  commit(): Promise<void>;
}

/** A batch that may also offer its records in one buffer. */
export interface FastBatch extends ScanBatch {
  /**
   * The same records without an object for each. If present, `keys` and `values` are built on first
   * access, which costs more than the scan itself. Consumers of many records should prefer this.
   */
  readonly packed?: PackedRecords | undefined;
}

/** A view that can encode snapshots in its scan thread. */
export interface FastView extends View {
  scan(bucket: Bucket, range?: ScanRange): AsyncIterable<FastBatch>;
  /**
   * The records of all buckets as chunks of bolt file pages, without the two meta pages. Equivalent
   * to `buildPages` over `scan`, but off the event loop.
   */
  pages?(request: PagesRequest): AsyncGenerator<Buffer, PagesLayout, undefined>;
  /** Equivalent to the record stream's `writeBlocks`, but off the event loop. */
  blocks?(
    memory: PagesMemory,
    coding: Coding,
    expected?: readonly ExpectedRecords[],
  ): AsyncGenerator<Buffer, void, undefined>;
  /**
   * Store files that hold exactly this view, encoded by the file stream's `writePieces`. They are
   * verified while they are sent, so corruption does not spread. Only for engines with a
   * `fileForm`.
   */
  files?(memory: PagesMemory): AsyncGenerator<Buffer, void, undefined>;
}

/**
 * What a damaged store still has. The receiver may keep the bytes.
 * - "record": an intact record.
 * - "damaged": a record with a wrong checksum. Any byte of its key and its value may be wrong.
 * - "gap": a place that can't be read, which may have held any number of records.
 */
export type Remnant =
  | { readonly kind: "record" | "damaged"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: "gap" };

/** A store that is read past its damage. Records may also be missing without a gap. */
export interface Remains {
  /** In key order. @throws BackendError for a failure that is no damage, such as EMFILE */
  read(bucket: Bucket): AsyncIterable<Remnant> | Iterable<Remnant>;
  close(): Promise<void> | void;
}
