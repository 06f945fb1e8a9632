import type { BackendStat, Bucket, Op } from "../port.js";
import type { SettingsDeclaration, SettingValues } from "./settings.js";

/** A record as the engine keeps it: the bytes are those that `write` was given. */
export type StoredEntry = readonly [key: Uint8Array, value: Uint8Array];

/** Half-open, in byte order; both bounds are always there. */
export interface StoredRange {
  /** Empty: from the first key. */
  readonly start: Buffer;
  /** Beyond every key when there is no bound. */
  readonly end: Buffer;
}

/** Records that can be read in order. */
export interface Scannable {
  /**
   * The records of a range in byte order of their keys. Only a part may be taken: the rest is asked
   * for by another call, after other work. The bytes must stay as they are.
   */
  scan(bucket: Bucket, range: StoredRange): Iterable<StoredEntry> | AsyncIterable<StoredEntry>;
}

/** A moment of the store, from engines that keep one cheaply. */
export interface StoredMoment extends Scannable {
  close?(): unknown;
}

/** For a store that learns only while it compacts how much of it is in use. */
export interface CompactionRequest {
  /** False when nobody asked for it, and `stat` alone is the reason. */
  readonly isAsked: boolean;
  /** @throws BackendError "NO_SPACE" when the disk has fewer bytes free; the store goes on */
  checkRoom(bytes: number): Promise<void>;
}

/**
 * An open store, as an author writes it. Its calls never overlap, but for `get`, which may come at
 * any time, and `scan`, which may be under way during any call but `close`. What they throw becomes a
 * `BackendError` that names the directory.
 */
export interface Store extends Scannable {
  /** The value as it was written, or nothing. The bytes must stay as they are. */
  get(bucket: Bucket, key: Buffer): Uint8Array | null | undefined;

  /**
   * Applies all operations in order, or none, and returns or resolves when they survive power loss.
   * The bytes are the engine's to keep. After an error the store is only closed.
   */
  write(ops: readonly Op[]): void | Promise<void>;

  /** What the store occupies; asked after each write. Default: the size of the directory's files. */
  stat?(): BackendStat;

  /**
   * Gives unused space back to the medium. Writes wait until it returns, or what it returns settles,
   * unless the engine `compactsDuringWrites`. With a `stat` it is called only while the disk has room
   * for a copy of what is in use.
   * @param request given to an engine that `compactsDuringWrites`
   */
  compact?(request?: CompactionRequest): unknown;

  /**
   * The store as it is now, between two writes. Without it a view is made of `scan` and of the old
   * values of all keys that are written while it is open.
   */
  view?(): StoredMoment | Promise<StoredMoment>;

  /**
   * Makes `directory` and puts files into it, hard links if it can, that `open` takes for the store as
   * it is now. Writes wait for it. Of engines with a `fileForm`; it is called here also with a `module`.
   */
  copy?(directory: string): unknown;

  /**
   * Whether a file of such a copy is undamaged, by the engine's own checksums; false when in doubt.
   * It may be called during any other call. If all files are, no scan checks the copy.
   */
  isWhole?(path: string): boolean | Promise<boolean>;

  /** Releases the files; what it returns is awaited. */
  close?(): unknown;
}

export interface StoreOptions<Settings extends SettingsDeclaration> {
  /** Of the store's own; it is there. */
  readonly directory: string;
  /** What was given, else the defaults. */
  readonly settings: SettingValues<Settings>;
}

/** An engine as its author describes it to `defineEngine`. */
export interface EngineDefinition<Settings extends SettingsDeclaration> {
  /** Short and stable: written into the data directory. */
  readonly name: string;
  /** Default true: what was written survives the process and power loss. */
  readonly persistent?: boolean;
  /**
   * `import.meta.url`, when `write` is synchronous: it is then called in a thread, which imports this
   * module and opens the store a second time, so that a write holds nothing else up. Views are kept
   * and read in another such thread, if the store has `view`. Other reads stay here.
   */
  readonly module?: string;
  /**
   * What can be set behind the engine's name (`--backend "./engine.js?cache=64MB"`), with defaults.
   * The default says what it is: a size ("64MB", read as bytes), a duration ("5s", read as
   * milliseconds), a number, true or false, a text, or a list of texts to choose from.
   */
  readonly settings?: Settings;
  /**
   * The longest key that the library takes, if that is less than 32,768 bytes; 100 at least. Longer
   * ones then come under their head and a hash, with the full key before the value. The `end` of a
   * scan may have a byte more.
   */
  readonly keyBytesMax?: number;
  /**
   * Whether writes may go on while `compact` is under way; it is then asynchronous, and is called here
   * also with a `module`. `close` may come meanwhile and should end it. If `stat` tells of much space
   * that is not in use, the store is compacted by itself. Default false: writes wait.
   */
  readonly compactsDuringWrites?: boolean;
  /**
   * Names the form of its files, such as the library's version, if its stores have `copy`. A member with
   * the same engine and form then gets these files, and need not write every record anew.
   */
  readonly fileForm?: string;
  /** Opens the store, or creates it where there is none. */
  open(options: StoreOptions<Settings>): Store | Promise<Store>;
}
