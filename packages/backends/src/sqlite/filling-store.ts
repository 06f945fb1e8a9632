import { type FileHandle, open } from "node:fs/promises";
import { toBackendError } from "../common/backend-errors.js";
import { checkOps } from "../common/check-ops.js";
import { CommitThread } from "../common/commit-thread.js";
import type { FillingStore } from "../fast-paths.js";
import type { Op } from "../port.js";

/**
 * A new store that takes a snapshot. With its journal SQLite would write each page twice, and wait for
 * the disk after each time. Here pages go into the file at once, and those of a commit are synced while
 * the next one is made, so that the system never holds more than two commits for the disk.
 */
export class SqliteFillingStore implements FillingStore {
  readonly #file: string;
  readonly #thread: CommitThread<"open", undefined>;
  readonly #handle: FileHandle;
  #syncing = Promise.resolve();

  private constructor(file: string, thread: CommitThread<"open", undefined>, handle: FileHandle) {
    this.#file = file;
    this.#thread = thread;
    this.#handle = handle;
  }

  /** @param file not there yet, in a directory that is. @throws BackendError */
  static async create(file: string): Promise<SqliteFillingStore> {
    const thread = new CommitThread<"open", undefined>({
      // The built file from both the sources and the build: a worker can't run TypeScript.
      script: new URL("../../dist/sqlite/fill-worker.js", import.meta.url),
      workerData: { file },
      file,
    });
    try {
      await thread.ask("open");
      return new SqliteFillingStore(file, thread, await open(file, "r+"));
    } catch (error) {
      await thread.close();
      throw toBackendError(error, file);
    }
  }

  async commit(ops: readonly Op[]): Promise<void> {
    checkOps(ops);
    await this.#thread.commit(ops);
    await this.#syncing;
    this.#syncing = this.#sync();
    // The next commit, or closing, meets its failure; until then that must not end the process.
    this.#syncing.catch(() => {});
  }

  async close(): Promise<void> {
    await this.#thread.close();
    try {
      await this.#syncing;
      await this.#sync();
    } finally {
      await this.#handle.close();
    }
  }

  #sync(): Promise<void> {
    return this.#handle.datasync().catch((error: unknown) => {
      throw toBackendError(error, this.#file);
    });
  }
}
