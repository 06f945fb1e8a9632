// The one way in which a member gets a new store, be it from its leader, a conversion, an
// adoption, a repair, a salvage or a restore at its start.
//
//   build --> markComplete (optional) --> commit: engine.json names it
//     \-------------\------------------> abandon
//
// The new store is built beside the one in use. The commit is one atomic write of engine.json:
// before it the old store is the member's, and after it the new one. A start removes whichever is
// left over, unless it is marked as complete and the WAL still needs it.
import { basename, join } from "node:path";
import type { Backend } from "@kvorum/backends";
import { cleanUpAfter, type FileSystem, type LogIndex } from "@kvorum/base";
import { type DataDirPaths, STORE_SUFFIXES, storeName } from "../data-dir-paths.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { removeHistoryMark } from "../wal/history-mark.ts";
import { type StoredEngine, writeEngineFile } from "./engine-file.ts";
import { readPosition } from "./position.ts";
import { markReceived, removeMark } from "./received-marks.ts";
import { removeStore } from "./remove-store.ts";

/** A data directory whose lock the caller holds. */
export interface LockedDirectory {
  readonly fs: FileSystem;
  readonly dataDir: DataDirPaths;
}

/** How a store gets its content. */
export interface StoreContent {
  /** The index that the content must be at. */
  readonly index: LogIndex;
  /** Creates the store in a directory that doesn't exist yet. */
  readonly open: (directory: string) => Promise<Backend>;
  /** May refuse the complete store. */
  readonly check?: (backend: Backend) => void;
}

/** A store beside the one in use. All its state is on the disk, so a later process can go on. */
export class StagedStore {
  /** The name of its directory within the member's directory. */
  readonly name: string;
  readonly directory: string;
  readonly #locked: LockedDirectory;

  /** Names a new store that will be at `index`, never like the one in use. Writes nothing. */
  static for(
    locked: LockedDirectory,
    purpose: keyof typeof STORE_SUFFIXES,
    index: LogIndex,
  ): StagedStore {
    const names = STORE_SUFFIXES[purpose].map((suffix) => storeName(index, suffix));
    const inUse = basename(locked.dataDir.engineDirectory);
    return new StagedStore(locked, names.find((name) => name !== inUse)!);
  }

  constructor(locked: LockedDirectory, name: string) {
    this.#locked = locked;
    this.name = name;
    this.directory = join(locked.dataDir.memberDirectory, name);
  }

  /**
   * Replaces what an earlier attempt has left, and leaves nothing behind if it fails.
   * @returns the store, which the caller closes
   */
  async build({ index, open, check }: StoreContent): Promise<Backend> {
    await this.abandon({ inSteps: true });
    let backend: Backend | undefined;
    try {
      backend = await open(this.directory);
      checkPosition(backend, index);
      check?.(backend);
      return backend;
    } catch (error) {
      // A store that has failed reports the same error again when it is closed.
      await backend?.close().catch(() => {});
      throw await cleanUpAfter(error, () => this.abandon({ inSteps: true }));
    }
  }

  /** Lets the store outlast a restart. Its content, and the names in it, must be durable. */
  markComplete(): Promise<void> {
    return markReceived(this.#locked, this.name);
  }

  /**
   * Makes it the member's store, durably. The old one may be removed or moved aside afterwards.
   * @throws StorageError "NO_SPACE" | "IO"
   */
  async commit(engine: StoredEngine): Promise<void> {
    const { fs, dataDir } = this.#locked;
    try {
      // The new store may come from etcd, which keeps no history.
      await removeHistoryMark(fs, dataDir.walDirectory);
      await writeEngineFile(fs, dataDir, { ...engine, directory: this.name });
      await fs.syncDirectory(dataDir.memberDirectory);
    } catch (cause) {
      throw fromSystemError(cause, "write", dataDir.engineFile);
    }
    await removeMark(this.#locked, this.name);
  }

  /**
   * Removes the store, which must be closed.
   * @param inSteps for a running member, whose WAL writes must not wait for the disk
   */
  async abandon({ inSteps = false } = {}): Promise<void> {
    const { fs } = this.#locked;
    await removeMark(this.#locked, this.name);
    await removeStore({ fs, directory: this.directory, skipsPauses: () => !inSteps });
  }
}

/** @throws StorageError "CORRUPT" when the content is at another index */
export function checkPosition(backend: Backend, index: LogIndex): void {
  const found = readPosition((bucket, key) => backend.get(bucket, key));
  if (found.index === index) return;
  const what = `the leader's store is at index ${found.index}`;
  throw new StorageError("CORRUPT", `${what}, not for its snapshot's index ${index}`);
}
