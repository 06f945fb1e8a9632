import {
  type Clock,
  type FileSystem,
  messageOf,
  movedText,
  rethrowInvariant,
  type Timer,
} from "@kvorum/base";
import type { Logger } from "../shared/observe/logger.ts";
import { StorageError } from "./storage-error.ts";
import { hasWal } from "./wal/read-wal.ts";

export interface RemovalWatchOptions {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memberDirectory: string;
  readonly walDirectory: string;
  /** A leader's snapshot changes it; undefined for an engine that forgets. */
  readonly engineDirectory: () => string | undefined;
  /** Called once, with a StorageError "NOT_FOUND". */
  readonly onFault: (error: unknown) => void;
}

/** etcd notices when it purges its files, within 30 s. */
const POLL_MS = 5_000;
/** Checking the held directories takes some microseconds. */
const CHECK_MS = 500;

/**
 * Notices that the WAL or the engine's directory was removed, moved or hidden by a mount while the
 * member runs. Its open files still take writes and syncs, so it would go on acknowledging what no
 * start will find.
 */
export class RemovalWatch {
  readonly #options: RemovalWatchOptions;
  readonly #timer: Timer;
  /** At the last poll. */
  #missed: string | undefined;
  #polledMs: number;
  #isChecking = false;
  #isStopped = false;

  constructor(options: RemovalWatchOptions) {
    this.#options = options;
    this.#polledMs = options.clock.nowMs();
    this.#timer = options.clock.every(CHECK_MS, () => void this.#check());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.clear();
  }

  async #check(): Promise<void> {
    // A disk that hangs gets one thread of the pool, and no more.
    if (this.#isChecking) return;
    this.#isChecking = true;
    const { fs, memberDirectory, walDirectory, engineDirectory, onFault } = this.#options;
    const held = [memberDirectory, walDirectory, engineDirectory()];
    const error = (await displacedOf(fs, held)) ?? (await this.#poll());
    this.#isChecking = false;
    if (error === undefined || this.#isStopped) return;
    this.stop();
    onFault(error);
  }

  async #poll(): Promise<StorageError | undefined> {
    const { clock, logger } = this.#options;
    if (this.#isStopped || clock.nowMs() - this.#polledMs < POLL_MS) return undefined;
    this.#polledMs = clock.nowMs();
    const path = await this.#missing().catch((error: unknown) => {
      rethrowInvariant(error);
      logger.debug("failed to look at the data directory", { error: String(error) });
      return undefined;
    });
    // Only the second time: a snapshot may just have replaced it, or an engine be swapping it.
    const isGone = path !== undefined && path === this.#missed;
    this.#missed = path;
    return isGone ? new StorageError("NOT_FOUND", movedText(path), { path }) : undefined;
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

/** The error for the first of these directories that `fs` holds, but no longer finds at its path. */
export async function displacedOf(
  fs: FileSystem,
  paths: readonly (string | undefined)[],
): Promise<StorageError | undefined> {
  for (const path of paths) {
    try {
      if (path !== undefined) await fs.checkHeld(path);
    } catch (cause) {
      return new StorageError("NOT_FOUND", messageOf(cause), { path, cause });
    }
  }
  return undefined;
}
