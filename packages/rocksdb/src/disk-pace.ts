import { type FSWatcher, readdirSync, watch } from "node:fs";
import { open, stat } from "node:fs/promises";
import { join } from "node:path";
import { HeldFiles } from "./recovery/held-files.ts";

/** A file is synced when it has grown by this much. */
export const SYNC_STEP_BYTES = 2 * 1024 * 1024;
/**
 * Smaller files are freed at once: each one that is held takes one of the process's descriptors.
 */
export const HELD_BYTES_MIN = 32 * 1024 * 1024;

/** Tables and files of large values: they only grow, until RocksDB syncs and closes them. */
const DATA_FILE = /^\d+\.(sst|blob)$/;

/**
 * Spreads out the disk load of RocksDB's compactions, since the member's WAL waits behind it.
 * RocksDB syncs a file of up to 256 MiB only once, when it is complete, and the library does not
 * offer `bytes_per_sync`. So files are synced in steps while they grow, and large ones are held
 * open to be freed in steps.
 *
 * Only on Linux, which reports a failed write to everyone who has the file open ("Handling errors
 * during writeback" in its VFS documentation). Elsewhere this sync could consume the error before
 * RocksDB's own sync sees it, and durability depends on that sync.
 */
export class DiskPace {
  readonly #directory: string;
  readonly #held = new HeldFiles();
  #watcher: FSWatcher | undefined;
  /** Names of files that have changed since they were last looked at. */
  readonly #changed = new Set<string>();
  /** Infinite for files that existed at startup, until they change. */
  readonly #syncedBytes = new Map<string, number>();
  #checking: Promise<void> | undefined;

  /** If the directory can't be watched, it emits a process warning and does no pacing. */
  constructor(directory: string) {
    this.#directory = directory;
    if (process.platform !== "linux") return;
    try {
      this.#watch();
    } catch (error) {
      this.#warn(error as Error);
    }
  }

  /** Resolves when it has no file open any more. */
  async close(): Promise<void> {
    this.#watcher?.close();
    this.#changed.clear();
    await this.#checking;
    await this.#held.close();
  }

  #watch(): void {
    this.#watcher = watch(this.#directory, { persistent: false }, (event, name) => {
      if (name === null || !DATA_FILE.test(name)) return;
      const isNewOrGone = event === "rename";
      if (isNewOrGone || this.#syncedBytes.get(name) === Infinity) this.#syncedBytes.delete(name);
      this.#notice(name);
    });
    this.#watcher.on("error", (error) => this.#warn(error));
    for (const name of readdirSync(this.#directory).filter((each) => DATA_FILE.test(each))) {
      this.#syncedBytes.set(name, Infinity);
      this.#notice(name);
    }
  }

  #notice(name: string): void {
    this.#changed.add(name);
    this.#checking ??= this.#checkChanged();
  }

  /** One at a time; a name that is added again meanwhile comes after the others. */
  async #checkChanged(): Promise<void> {
    for (const name of this.#changed) {
      this.#changed.delete(name);
      try {
        await this.#check(name);
      } catch {
        // RocksDB has removed the file. Any other error is RocksDB's to tell, when it syncs the
        // file.
      }
    }
    this.#checking = undefined;
  }

  async #check(name: string): Promise<void> {
    const path = join(this.#directory, name);
    const { size } = await stat(path);
    if (size >= HELD_BYTES_MIN) await this.#held.hold(path);
    if (size - (this.#syncedBytes.get(name) ?? 0) < SYNC_STEP_BYTES) return;
    this.#syncedBytes.set(name, size);
    const file = await open(path, "r");
    await file.datasync().finally(() => file.close());
  }

  #warn({ message }: Error): void {
    process.emitWarning(
      `${this.#directory} can't be watched, so writes may wait for RocksDB's compactions: ` +
        `${message}. Raise fs.inotify.max_user_instances and max_user_watches with sysctl`,
    );
  }
}
