import { type FileHandle, open } from "@kvorum/base/node";
import type { CommitInParts, FillingStore } from "../../port/fast-paths.ts";
import type { BackendError, Op } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { checkOps } from "./check-ops.ts";
import { commitInParts } from "./commit-in-parts.ts";
import type { CommitThread } from "./commit-thread.ts";
import { type AnyOps, totalsOf } from "./packed-ops.ts";

export interface UnsyncedFile {
  readonly file: string;
  /** Commits to the file without syncing. The store owns it. */
  readonly thread: Pick<CommitThread<never, unknown>, "commit" | "close">;
  /** Resolves when the thread has created the file. */
  readonly created: Promise<unknown>;
  /** Explains a failed commit when the library's error does not. */
  readonly explain?: (error: unknown, bytes: number) => Promise<BackendError>;
}

/**
 * A new single-file store that is filled from a snapshot. An engine that syncs each commit spends
 * half its time waiting for the disk. Here one commit is synced while the next is made, so the OS
 * never holds more than two unsynced commits.
 */
export class UnsyncedStore implements FillingStore {
  readonly #of: UnsyncedFile;
  readonly #handle: FileHandle;
  #syncing = Promise.resolve();

  private constructor(of: UnsyncedFile, handle: FileHandle) {
    this.#of = of;
    this.#handle = handle;
  }

  /** @throws BackendError */
  static async create(of: UnsyncedFile): Promise<UnsyncedStore> {
    try {
      await of.created;
      return new UnsyncedStore(of, await open(of.file, "r+"));
    } catch (error) {
      await of.thread.close();
      throw toBackendError(error, of.file);
    }
  }

  async commit(ops: readonly Op[]): Promise<void> {
    checkOps(ops);
    await this.#commit(ops);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#commit(ops));
  }

  async #commit(ops: AnyOps): Promise<void> {
    const { thread, explain } = this.#of;
    const { bytes } = totalsOf(ops);
    try {
      await thread.commit(ops);
    } catch (error) {
      throw (await explain?.(error, bytes)) ?? error;
    }
    await this.#syncing;
    this.#syncing = this.#sync();
    // The next commit or `close` reports a failure; until then, avoid an unhandled rejection.
    this.#syncing.catch(() => {});
  }

  async close(): Promise<void> {
    await this.#of.thread.close();
    try {
      await this.#syncing;
      await this.#sync();
    } finally {
      await this.#handle.close();
    }
  }

  #sync(): Promise<void> {
    return this.#handle.datasync().catch((error: unknown) => {
      throw toBackendError(error, this.#of.file);
    });
  }
}
