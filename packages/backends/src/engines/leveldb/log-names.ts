import { statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { systemCode } from "@kvorum/base";
import { filesOf } from "../../shared/os/directory.ts";
import { fileNumber } from "./format/manifest.ts";

/**
 * Makes the name of a new log durable before a commit in it is acknowledged. LevelDB starts a log
 * when its memtable is full, but syncs the directory only with the next change of its manifest.
 * Source: DBImpl::MakeRoomForWrite and SyncDirIfManifest.
 *
 * Rejected: syncing the directory after every commit, which can double the flushes of the disk.
 */
export class LogNames {
  readonly #directory: string;
  /** Kept open, so that a commit does not fail for lack of a descriptor. Windows has none. */
  readonly #handle: FileHandle | undefined;
  /** The newest log whose name is durable. */
  #log: string | undefined;

  private constructor(directory: string, handle: FileHandle | undefined) {
    this.#directory = directory;
    this.#handle = handle;
  }

  static async open(directory: string): Promise<LogNames> {
    const handle = process.platform === "win32" ? undefined : await open(directory, "r");
    return new LogNames(directory, handle);
  }

  /** Runs a synced write, of which there is one at a time, and resolves when it is durable. */
  async durably(write: () => Promise<void>): Promise<void> {
    const bytesBefore = this.#logBytes();
    await write();
    // If the known log has grown, the write is in it.
    if (this.#logBytes() > bytesBefore) return;
    this.#log = undefined;
    const newest = await this.#newestLog();
    await this.#handle?.sync();
    this.#log = newest;
  }

  async close(): Promise<void> {
    await this.#handle?.close();
  }

  #logBytes(): number {
    if (this.#log === undefined) return 0;
    return statSync(this.#log, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** Undefined if descriptors have run out; the next write then syncs the directory again. */
  async #newestLog(): Promise<string | undefined> {
    try {
      const logs = await filesOf(this.#directory, [".log"]);
      const own = logs.filter((log) => !Number.isNaN(fileNumber(log)));
      return own.sort((left, right) => fileNumber(left) - fileNumber(right)).at(-1);
    } catch (error) {
      if (/^E[MN]FILE$/.test(systemCode(error) ?? "")) return undefined;
      throw error;
    }
  }
}
