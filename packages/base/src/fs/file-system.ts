/** How a file is opened. In the "-durable" modes a write resolves once it survives power loss. */
export type OpenMode = "read" | "read-write" | "create" | "read-write-durable" | "create-durable";

/**
 * An open file. Positions and lengths are bytes. Errors are Node's, with `code` such as "ENOSPC".
 */
export interface File {
  readonly path: string;
  /** Writes all of `bytes` at `position`; `bytes` is borrowed until the promise settles. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Like one `write` of the concatenated parts, without copying them. */
  writeParts(parts: readonly Uint8Array[], position: number): Promise<void>;
  /** Reads up to `into.length` bytes at `position`; resolves to the count, 0 at the end. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Cuts or extends (with zeros) the file to `sizeBytes`. */
  truncate(sizeBytes: number): Promise<void>;
  /** Resolves once data and the metadata needed to read it back survive power loss. */
  sync(): Promise<void>;
  sizeBytes(): Promise<number>;
  /** The number of hard links. Absent if the file system has no links. */
  nameCount?(): Promise<number>;
  close(): Promise<void>;
}

export interface FileStat {
  readonly sizeBytes: number;
  readonly isDirectory: boolean;
  /** A device, a pipe or a socket. It must never be replaced by a file. */
  readonly isSpecial: boolean;
  readonly modifiedMs: number;
  /** Identifies the file system that holds it. Absent if there is only one. */
  readonly device?: number;
  /** The disk space that removing it frees; 0 if it has another hard link. Absent if unknown. */
  readonly freeableBytes?: number;
}

/**
 * The file system as a port. Real: `@kvorum/base/node`. Simulated: `MemoryFileSystem`, which drops
 * what was not synced when its crash is simulated and injects errors.
 */
export interface FileSystem {
  open(path: string, mode: OpenMode): Promise<File>;
  /** The whole file. For small files only. */
  readFile(path: string): Promise<Buffer>;
  /** Creates or replaces a file, synced, readable by the owner only (0600). */
  writeFile(path: string, bytes: Uint8Array): Promise<void>;
  /**
   * As `writeFile` and `syncDirectory`, but it blocks: for a process that is about to exit. Absent
   * if the file system can't.
   */
  writeFileSync?(path: string, bytes: Uint8Array): void;
  /** Names in a directory, sorted. @throws ENOENT */
  list(path: string): Promise<string[]>;
  /** Creates the directory and its parents, for the owner only (0700). */
  makeDirectory(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a second name: a hard link. Absent if the file system has no links. */
  link?(existing: string, added: string): Promise<void>;
  /** Creates a symbolic link at `added`. Absent if the file system has no links. */
  symlink?(target: string, added: string): Promise<void>;
  remove(path: string, options?: { readonly recursive: boolean }): Promise<void>;
  /** Undefined if `path` does not exist. */
  stat(path: string): Promise<FileStat | undefined>;
  /**
   * Whether `path` is a symbolic link or a mount point: somebody chose that location and may keep
   * other things there. Absent if the file system has neither.
   */
  isElsewhere?(path: string): Promise<boolean>;
  /** The path without links. Absent: there are none. @throws ENOENT */
  realPath?(path: string): Promise<string>;
  /** The free space available to this process under a directory. Absent or undefined: unknown. */
  freeBytes?(path: string): Promise<number | undefined>;
  /**
   * Preallocates a file's first `sizeBytes` without writing them, and extends it to that size.
   * Resolves to false if the system can't, or the disk is too full; a part may then be reserved.
   * `nodeFileSystem` lacks it, because it needs a native library and the client imports that.
   */
  reserveSpace?(path: string, sizeBytes: number): Promise<boolean>;
  /** Makes creations, renames and removals in the directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Until the result is disposed, no file within the directory is opened, created, renamed or
   * removed once `path` leads elsewhere, as after a mount: such a call fails with "EMOVED". The hold
   * also ends when the directory is removed or renamed through this file system. A directory that
   * does not exist is not held.
   */
  holdDirectory(path: string): Disposable;
  /** @throws Error "EMOVED" if a held directory around `path` is no longer at its path */
  checkHeld(path: string): Promise<void>;
}
