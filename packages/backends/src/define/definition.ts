import type { BackendStat, Bucket, CommitHints, EngineCounters, Op } from "../port/port.ts";
import type { SettingsDeclaration, SettingValues } from "../shared/settings/read-settings.ts";

/** A record as the engine keeps it: the bytes are those that `write` was given. */
export type StoredEntry = readonly [key: Uint8Array, value: Uint8Array];

/** A half-open range in byte order. Both bounds are always set. */
export interface StoredRange {
  /** Empty: from the first key. */
  readonly start: Buffer;
  /** Greater than every key if the scan has no upper bound. */
  readonly end: Buffer;
}

/** Records that can be read in order. */
export interface Scannable {
  /**
   * The records of a range, in byte order of their keys. The caller may stop early and ask for the
   * rest in another call, after other work. The returned bytes must not change afterwards.
   */
  scan(bucket: Bucket, range: StoredRange): Iterable<StoredEntry> | AsyncIterable<StoredEntry>;
}

/** A point-in-time view of the store, for engines that can keep one cheaply. */
export interface StoredMoment extends Scannable {
  close?(): unknown;
}

/** Passed to `compact`, for a store that learns its live size only while it compacts. */
export interface CompactionRequest {
  /** False if Kvorum started the compaction automatically, because of what `stat` reported. */
  readonly isAsked: boolean;
  /** @throws BackendError "NO_SPACE" if less than `bytes` is free; the store remains usable */
  checkRoom(bytes: number): Promise<void>;
}

/**
 * An open store, as an engine's author implements it. Calls never overlap, except that `get` may be
 * called at any time, and a `scan` or `prefetch` may be in progress during any call but `close`;
 * `compact` and `isWhole` state their own rules. Anything that a method throws becomes a
 * `BackendError` that names the directory.
 */
export interface Store extends Scannable {
  /** The value as it was written, or nothing if absent. The bytes must not change afterwards. */
  get(bucket: Bucket, key: Buffer): Uint8Array | null | undefined;

  /**
   * Applies the operations in order, all or none, and returns or resolves once they would survive
   * power loss. The engine may keep the bytes, unless it sets `copiesWrites`. After an error,
   * Kvorum only closes the store.
   */
  write(ops: readonly Op[]): void | Promise<void>;

  /**
   * Called in the thread that calls `get`, after each `write` and each `compact` that writes wait
   * for. With `module`, use it to renew a read transaction or a cache, so that `get` and `scan` see
   * what the other thread wrote. Synchronous.
   */
  afterWrite?(): void;

  /**
   * Loads these records into a cache, with overlapping disk reads, since `get` is about to ask for
   * them. Called only while reads come from the disk. If it returns a promise, only gets of single
   * keys use it, and wait for that without blocking the member. Keys may be absent, and errors are only logged.
   */
  prefetch?(bucket: Bucket, keys: readonly Buffer[]): unknown;

  /** The store's size; called after each write. Default: the size of the directory's files. */
  stat?(): BackendStat;

  /**
   * The library's own counters, which become metrics and show in the bench. Synchronous. It is
   * called at any time in the thread that calls `get`, even if `module` is set.
   */
  counters?(): EngineCounters;

  /**
   * Reclaims unused space. Writes wait until it returns or its promise settles, unless the engine
   * sets `compactsDuringWrites`. It is called only when the disk has free space for a copy of the
   * data in use, which Kvorum estimates generously unless the store has `stat`.
   * @param request passed only if the engine sets `compactsDuringWrites`
   */
  compact?(request?: CompactionRequest): unknown;

  /**
   * A view of the store as it is now, between two writes. Without this method, Kvorum builds a view
   * from `scan` and the old values of all keys that are written while the view is open.
   */
  view?(): StoredMoment | Promise<StoredMoment>;

  /**
   * Creates `directory` and fills it with files (hard links if possible) that `open` reads as the
   * store's current state. Writes wait for it. For engines with a `fileForm`. Runs in the member's
   * thread, even if `module` is set.
   */
  copy?(directory: string): unknown;

  /**
   * Whether a file made by `copy` is intact, according to the engine's own checksums; false when in
   * doubt. May be called during any other call. If every file passes, Kvorum skips the scan that
   * would check the copy.
   */
  isWhole?(path: string): boolean | Promise<boolean>;

  /** Releases the files; what it returns is awaited. */
  close?(): unknown;
}

export interface StoreOptions<Settings extends SettingsDeclaration> {
  /** The store's own directory. It already exists. */
  readonly directory: string;
  /** The settings given by the user, with defaults for the others. */
  readonly settings: SettingValues<Settings>;
  /** Set by a salvage, which only reads the store. An engine may then omit its background work. */
  readonly isReadOnly?: true;
}

/** An engine as its author describes it to `defineEngine`. */
export interface EngineDefinition<Settings extends SettingsDeclaration> extends CommitHints {
  /** Short and stable: written into the data directory. */
  readonly name: string;
  /** Default true: what was written survives the process and power loss. */
  readonly persistent?: boolean;
  /**
   * Set this to `import.meta.url` if `write` is synchronous. `write` then runs in a worker thread,
   * so that it blocks nothing else; the worker imports this module and opens the store a second
   * time. If the store has `view`, views are kept and read in a second such worker. Other reads
   * stay in the member's thread.
   */
  readonly module?: string;
  /**
   * The settings that may follow the engine's name (`--backend "./engine.js?cache=64MB"`), with
   * their defaults. The default determines the type: a size ("64MB", read as bytes), a duration
   * ("5s", read as milliseconds), a number, a boolean, a string, or a list of strings to choose
   * from.
   */
  readonly settings?: Settings;
  /**
   * The library's maximum key length, if it is below 32,768 bytes; at least 100. A key that is
   * longer, or within 32 bytes of it, is stored under its first bytes plus a hash, with the full
   * key in front of the value. The bounds of a scan keep to the limit too.
   */
  readonly keyBytesMax?: number;
  /**
   * Whether writes may continue while `compact` runs. Default false: writes wait. If true,
   * `compact` is asynchronous and runs in the member's thread, even if `module` is set. `close` may
   * be called meanwhile and should end it. Kvorum also compacts automatically when `stat` reports a
   * lot of unused space.
   */
  readonly compactsDuringWrites?: boolean;
  /**
   * Whether the store is done with a write's keys and values when `write` returns or its promise
   * settles. Default false. If true, an engine with a `module` has that memory freed sooner.
   */
  readonly copiesWrites?: boolean;
  /**
   * Identifies the file format, for example by the library's version. For engines whose stores have
   * `copy`: a member with the same engine and format then receives the files, and need not write
   * every record again.
   */
  readonly fileForm?: string;
  /** Opens the store, creating it if needed. */
  open(options: StoreOptions<Settings>): Store | Promise<Store>;
}
