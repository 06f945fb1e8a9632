/**
 * The storage engine port: bytes only. Reads are synchronous because the access pattern allows it:
 * a range asks the treeIndex for revisions, then looks each one up exactly. Scans are asynchronous
 * and run on a frozen view. Adding an engine touches no other package.
 */

import { type RemedyOptions, withRemedy } from "@kvorum/base";

/** The buckets of etcd's backend, in byte order of their names. An engine creates all at open. */
export const BUCKETS = [
  "alarm",
  "auth",
  "authRoles",
  "authUsers",
  "cluster",
  "key",
  "lease",
  "members",
  "members_removed",
  "meta",
] as const;

export type Bucket = (typeof BUCKETS)[number];

/**
 * One change: `value` undefined deletes the key (which need not exist). An empty value is a value.
 */
export interface Op {
  readonly bucket: Bucket;
  /** 1 to 32,768 bytes. */
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** Half-open: `start` inclusive, `end` exclusive; undefined means no bound. Bytewise order. */
export interface ScanRange {
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
}

/**
 * Consecutive records in key order; `keys[i]` belongs to `values[i]`. Never empty. Holds at most
 * 4,096 records and about 1 MiB, unless a single record is larger. The receiver may keep the bytes.
 */
export interface ScanBatch {
  /**
   * A batch's keys and values may share one buffer, which stays alive as long as any of them does.
   * To keep only a few of them for long, copy them.
   */
  readonly keys: readonly Uint8Array[];
  readonly values: readonly Uint8Array[];
}

/** The store as it was when the view was taken; later commits don't show. Close it soon. */
export interface View {
  scan(bucket: Bucket, range?: ScanRange): AsyncIterable<ScanBatch>;
  /** Ends the view and releases what it pinned; idempotent. Scans in flight fail. */
  close(): Promise<void>;
}

/** How an engine's commits and the deletions of a compaction are best sized. */
export interface CommitHints {
  /**
   * Once a commit deletes this many bytes of records, no more deletions should be added to it. For
   * engines that many deletions slow down. Absent: no limit.
   */
  readonly deletedBytesMax?: number;
  /** Deletions read nothing from the store, so a compaction need not wait for commits. */
  readonly blindDeletes?: boolean;
  /** Even a small commit may be slow, so a backlog should be written in larger commits. */
  readonly costlyCommits?: boolean;
  /** A commit may preallocate this much disk space for a new file, so a member keeps it free. */
  readonly preallocatedBytes?: number;
}

/** What an engine can do, declared by it; callers branch on these and never on an engine's name. */
export interface Capabilities extends CommitHints {
  /** Committed data survive the process and power loss. */
  readonly persistent: boolean;
}

export interface BackendStat {
  /** Bytes that the engine occupies on its medium. */
  readonly sizeBytes: number;
  /** Bytes of live data; `sizeBytes` if the engine can't tell. */
  readonly sizeInUseBytes: number;
}

/**
 * What an engine tells about its own work, by names in snake_case with the unit last. A name that
 * ends in `_total` is a sum since the store was opened, such as `cache_hits_total`. Any other is a
 * figure of the present, such as `free_pages`. The bench knows one name: `cache_capacity_bytes` is
 * how much data the engine's own caches and write buffers can serve without reading its files.
 */
export type EngineCounters = Readonly<Record<string, number>>;

export interface DefragmentProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface Backend {
  readonly capabilities: Capabilities;

  /**
   * The committed value, or undefined. Synchronous. Sees every commit that has settled, and never
   * only part of a commit. The returned bytes must not change afterwards.
   * @throws BackendError "IO" | "CORRUPT" | "CLOSED"
   */
  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined;

  /**
   * Applies `ops` in order, atomically, and resolves once they survive power loss. Until then `get`
   * may return the old values: readers consult the write buffer first. Commits are made in call
   * order. Never blocks the event loop for long.
   * @param ops at most `COMMIT_OPS_MAX`; the array and its bytes are borrowed until the promise
   *   settles
   * @throws BackendError "IO" | "NO_SPACE" | "CORRUPT" | "CLOSED"; after the first three the
   *   store must be closed and opened again. It then has none of `ops`, or all if only a sync failed
   */
  commit(ops: readonly Op[]): Promise<void>;

  /** A frozen view that contains every commit that has settled, and no partial commit. */
  view(): Promise<View>;

  /** Cheap: called on every write for the quota. */
  stat(): BackendStat;

  /** Called for each scrape of the metrics, so it must not wait for a commit or walk the store. */
  counters?(): EngineCounters;

  /**
   * Reclaims unused space. Reads and commits may either continue or wait meanwhile. A second call
   * may join the defragmentation that is already running. An engine that wraps another passes both
   * arguments on.
   * @param onProgress called before each step; if it throws, the defragmentation stops there and
   *   rejects, and the store remains usable as it is
   * @param maySkipPauses true while the engine need not sleep between steps to make way for requests
   * @throws BackendError "NO_SPACE" | "IO" | "CORRUPT" | "CLOSED"; "CLOSED" if the store is closed
   *   meanwhile, which ends the defragmentation at its next step
   */
  defragment(
    onProgress: (progress: DefragmentProgress) => void,
    maySkipPauses?: () => boolean,
  ): Promise<void>;

  /**
   * Waits for commits in flight and the current defragmentation step, then releases files and
   * locks; idempotent.
   */
  close(): Promise<void>;
}

export interface OpenOptions {
  /** The engine's own directory; created (0700) if absent. Non-persistent engines ignore it. */
  readonly directory: string;
  /** Logs a warning: something that the operator should know although the store still works. */
  readonly warn?: ((message: string) => void) | undefined;
  /** The caller won't write, and the store may be corrupt, as in a salvage. Engines may ignore it. */
  readonly isReadOnly?: boolean | undefined;
}

/**
 * What an engine module exports as `engine` (or as its default). `--backend ./my-engine.js` loads
 * one; the conformance kit of `kvorum/engine/conformance` proves it.
 */
export interface Engine {
  /** Short and stable: written into the data directory. */
  readonly name: string;
  readonly capabilities: Capabilities;
  /**
   * The data directory format version that this engine's stores need. Default: 1. It stops older
   * Kvorum releases from opening a store that a built-in engine has migrated or compressed. An
   * engine that wraps a built-in one passes it on; other engines omit it.
   */
  readonly formatVersion?: 1 | 2 | 3;
  /**
   * Returns this engine with the settings that follow its name in `--backend`. Absent if the engine
   * has no settings.
   * @param settings the values as strings, by name
   * @throws BackendError "ENGINE" that names the invalid setting and lists the valid ones
   */
  configure?(settings: Readonly<Record<string, string>>): Engine;
  open(options: OpenOptions): Promise<Backend>;
}

/**
 * The maximum number of operations in a commit. A revision is committed whole, and one request may
 * delete every key of a store. An index of this many keys would take about 7 GB of memory.
 */
export const COMMIT_OPS_MAX = 50_000_000;

export type BackendErrorCode =
  | "IO" // the disk or the engine failed, or the cause is uncertain
  | "NO_SPACE" // the disk is full
  | "CORRUPT" // what is stored is proven corrupt, so a member may repair; the message names the file
  | "CLOSED" // used after close
  | "LOCKED" // another process holds the directory
  | "ENGINE" // unknown engine, not an engine module, or a library that can't load or read files
  | "FORMAT"; // an external (bolt) file is malformed

export class BackendError extends Error {
  override readonly name = "BackendError";
  readonly code: BackendErrorCode;
  /** What to do about it, if that was given apart. `message` ends with it. */
  readonly remedy?: string | undefined;

  /** @param message what was wrong, and with which file or value */
  constructor(code: BackendErrorCode, message: string, options?: RemedyOptions) {
    super(withRemedy(message, options?.remedy), options);
    this.code = code;
    this.remedy = options?.remedy;
  }

  /** Matches by name, because a third-party engine may bring its own copy of this class. */
  static override [Symbol.hasInstance](value: unknown): value is BackendError {
    return value instanceof Error && value.name === "BackendError" && "code" in value;
  }
}
