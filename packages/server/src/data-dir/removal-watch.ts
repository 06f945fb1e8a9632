import { REPLACE_MEMBER } from "@kvorum/backends";
import { type Clock, type FileSystem, rethrowInvariant, type Timer } from "@kvorum/base";
import type { Logger } from "../shared/observe/logger.ts";
import { StorageError } from "./storage-error.ts";
import { hasWal } from "./wal/read-wal.ts";

export interface RemovalWatchOptions {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly walDirectory: string;
  /** A leader's snapshot changes it; undefined for an engine that forgets. */
  readonly engineDirectory: () => string | undefined;
  /** Called once, with a StorageError "NOT_FOUND". */
  readonly onFault: (error: unknown) => void;
}

/** etcd notices when it purges its files, within 30 s. */
const LOOK_MS = 5_000;

/**
 * Notices that the WAL or the engine's directory was removed or moved while the member runs. Its
 * open files still take writes and syncs, so it would go on acknowledging what no start will find.
 */
export class RemovalWatch {
  readonly #options: RemovalWatchOptions;
  readonly #timer: Timer;
  /** At the last look. */
  #missed: string | undefined;
  #isLooking = false;
  #isStopped = false;

  constructor(options: RemovalWatchOptions) {
    this.#options = options;
    this.#timer = options.clock.every(LOOK_MS, () => void this.#look());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.clear();
  }

  async #look(): Promise<void> {
    // A disk that hangs gets one thread of the pool, and no more.
    if (this.#isLooking) return;
    this.#isLooking = true;
    const path = await this.#missing().catch((error: unknown) => {
      rethrowInvariant(error);
      this.#options.logger.debug("failed to look at the data directory", { error: String(error) });
      return undefined;
    });
    this.#isLooking = false;
    // Only the second time: a snapshot may just have replaced it, or an engine be swapping it.
    const isGone = path !== undefined && path === this.#missed;
    this.#missed = path;
    if (!isGone || this.#isStopped) return;
    this.stop();
    const message =
      `${path} was removed or moved while this member ran, so what it writes would be lost. Put it ` +
      `back and start again; else ${REPLACE_MEMBER}`;
    this.#options.onFault(new StorageError("NOT_FOUND", message, { path }));
  }

  async #missing(): Promise<string | undefined> {
    const { fs, walDirectory, engineDirectory } = this.#options;
    if (!(await hasWal(fs, walDirectory))) return walDirectory;
    const directory = engineDirectory();
    return directory !== undefined && (await fs.stat(directory)) === undefined
      ? directory
      : undefined;
  }
}
