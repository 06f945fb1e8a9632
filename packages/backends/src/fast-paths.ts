import type {
  ExpectedRecords,
  PackedRecords,
  PagesLayout,
  PagesMemory,
  PagesRequest,
} from "./packed-forms.js";
import type { Backend, Engine, Op, OpenOptions, ScanBatch, View } from "./port.js";
import type { Coding } from "./recordstream/codings.js";

/**
 * How the engines of this package are faster than the port alone lets them be. Nothing here belongs
 * to the port: an engine without it does the same, and whoever uses it does without it too.
 */

/** An engine whose stores may travel as they lie on the disk, or be filled in a quicker way. */
export interface FastEngine extends Engine {
  /**
   * Names the form of its files, if its views have `files`. An engine with the same name and form opens
   * them. Worth it where files are compressed: records would be unpacked and packed twice on their way.
   */
  readonly fileForm?: string;
  /** Makes a new store in an empty directory, for a snapshot; `open` has it once it is closed. */
  openToFill?(options: OpenOptions): Promise<FillingStore>;
  /** A store that is filled compresses its values, and takes a `CompressedOp` to save that work. */
  readonly takesCompressed?: boolean;
  /** The text after "?" that `loadEngine` configured it with. Set for built-in engines only. */
  readonly settings?: string;
}

/** A put whose value another store may have compressed already. */
export interface CompressedOp extends Op {
  /** What to store for `value`: its frame and checksum, which the caller has checked. */
  readonly compressed?: Uint8Array | undefined;
}

/** A store that nobody needs unless all of it arrives, so a crash may leave it in any state. */
export interface FillingStore {
  /** As `FastBackend.commit`, one at a time, but not durable yet. */
  commit(ops: readonly CompressedOp[], onCopied?: () => void): Promise<void>;
  /** Resolves when all is durable; call it once. @throws BackendError "IO" | "NO_SPACE" */
  close(): Promise<void>;
}

/**
 * A store that may fetch many records from the disk at once, where `get` waits for one after the other,
 * and that may give the operations of a commit back early.
 */
export interface FastBackend extends Backend {
  /**
   * @param onCopied may be called, once, when `ops` are borrowed no longer. Held until the disk has
   *   answered, their thousands of objects would reach the collector's old generation.
   */
  commit(ops: readonly Op[], onCopied?: () => void): Promise<void>;
  /**
   * Begins a commit of so many operations that an object for each would take several times their bytes.
   * @param bytes to reserve: those of keys and values, and 16 an operation. Too few cost a copy
   */
  commitInParts?(bytes: number): CommitInParts;
  /** @param wishes `files` asks for a view that has them, where that takes more than another */
  view(wishes?: { readonly files: boolean }): Promise<FastView>;
  /** What was read lately came from the disk. Cheap. */
  readonly isCold?: boolean;
  /**
   * While it `isCold`: has the system fetch these records of the bucket "key" into its cache, or most
   * of them. Keys that it doesn't have do no harm.
   * @throws BackendError as `get`
   */
  readAhead?(keys: readonly Buffer[]): void;
  /** After each commit, for a store that deletes without reading and so can't tell what that frees. */
  noteDeleted?(records: DeletedRecords): void;
}

/** Sizes of keys and values in the bucket "key", before any compression. */
export interface DeletedRecords {
  /** Of those that one commit has deleted. */
  readonly bytes: number;
  /** Of all that remain. */
  readonly leftBytes: number;
}

/** One commit, of which the store knows nothing before `commit`. */
export interface CommitInParts {
  /** The next operations; they are copied at once. Their keys have the limits of `Op`. */
  add(ops: readonly Op[]): void;
  /** As `Backend.commit` of all of them; call it once. */
  commit(): Promise<void>;
}

/** A batch that may have its records in one piece of memory as well. */
export interface FastBatch extends ScanBatch {
  /**
   * The same records without an object for each. `keys` and `values` are then made when they are
   * first asked for, which costs more than the rest of a scan: a consumer of many records should read
   * this when it is there.
   */
  readonly packed?: PackedRecords | undefined;
}

/** A view that may make what is sent of it in the thread that reads. */
export interface FastView extends View {
  /**
   * The records of all buckets as the pages of a bolt file without its two meta pages, in chunks. It
   * does what `buildPages` of the bolt file does with `scan`, and takes that work from the event loop.
   */
  pages?(request: PagesRequest): AsyncGenerator<Buffer, PagesLayout, undefined>;
  /** The same of `writeBlocks` of the record stream. */
  blocks?(
    memory: PagesMemory,
    coding: Coding,
    expected?: readonly ExpectedRecords[],
  ): AsyncGenerator<Buffer, void, undefined>;
  /**
   * Files that hold exactly the view when they are opened as a store, as `writePieces` of the file
   * stream makes them. They are checked on the way, so that damage stays where it is. Of engines with a
   * `fileForm`.
   */
  files?(memory: PagesMemory): AsyncGenerator<Buffer, void, undefined>;
}
