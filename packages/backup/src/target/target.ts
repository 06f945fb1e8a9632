/**
 * Where an archive is kept: a flat set of immutable objects. Names are relative to the backup URL,
 * with "/" between segments. An object is small enough to be held in memory.
 *
 * Every method rejects if the target fails, with a message that holds no credential.
 */
export interface Target {
  /** The backup URL, for messages. */
  readonly url: string;
  /**
   * Stores an object atomically and durably, unless the name exists. After a retry, the existing
   * object may be the caller's own. Some S3 servers ignore the condition and overwrite.
   */
  create(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<"created" | "exists">;
  /** @returns undefined if there is no such object */
  read(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** @returns the object's size in bytes; undefined if there is no such object */
  sizeOf(name: string, signal?: AbortSignal): Promise<number | undefined>;
  /**
   * Lists one level: the objects and folders whose names begin with the prefix, and have no further
   * "/". A folder's name ends with "/". Any order is allowed, and a target may list a folder's
   * objects instead of the folder.
   */
  list(options: ListOptions): AsyncIterable<ListedObject>;
  /** Removes an object. It also succeeds if there is no such object. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
  /**
   * The target's own time at some moment of this call, in Unix milliseconds. It may be rounded down
   * to a second. Only the archive's writer may call it, since it may need write access.
   * @returns undefined if the target doesn't tell it
   */
  readClock(signal?: AbortSignal): Promise<number | undefined>;
  /**
   * Says that this URL has held an archive. A target whose storage can be absent without an error,
   * like an unmounted volume, fails from now on unless it finds a trace of one.
   */
  expectArchive?(): void;
  /** The mount point of the file system that holds the archive, or would hold it. */
  mountPoint?(signal?: AbortSignal): Promise<string>;
  /**
   * Says that another member has this `mountPoint`. The target fails from now on while it has
   * neither that mount nor a trace of an archive, which the machine that exports the volume has.
   */
  expectMount?(mountPoint: string): void;
  close(): void;
}

export interface ListOptions {
  readonly prefix: string;
  readonly signal?: AbortSignal;
}

export interface ListedObject {
  readonly name: string;
  readonly sizeBytes: number;
}

/** For S3-compatible servers. Credentials come from AWS's usual variables, files and roles. */
export interface S3Options {
  readonly endpoint?: string | undefined;
  readonly region?: string | undefined;
  /** Puts the bucket in the path, not in the host name. */
  readonly usesPathStyle?: boolean | undefined;
  /** A PEM file of the CAs that may sign the endpoint's certificate. */
  readonly caFile?: string | undefined;
}
