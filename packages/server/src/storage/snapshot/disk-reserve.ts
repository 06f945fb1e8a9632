import type { FileSystem } from "@kvorum/base";
import { StorageError } from "../storage-error.js";
import { ARRIVAL_RESERVE, ARRIVAL_STEP_BYTES } from "./limits.js";

/**
 * Aborts an arriving snapshot before it fills the disk, which would fail the member's WAL and other
 * programs at each of the leader's tries. The store's size here is not known in advance: engines
 * and file systems may compress.
 */
export class DiskReserve {
  readonly #fs: FileSystem;
  readonly #directory: string;
  #freeAtFirst: number | undefined;
  #bytesUntilCheck = 0;

  constructor(fs: FileSystem, directory: string) {
    this.#fs = fs;
    this.#directory = directory;
  }

  /**
   * Call it before `bytes` more are stored.
   * @throws StorageError "NO_SPACE" once only the reserve is left; errors of the file system
   */
  async admit(bytes: number): Promise<void> {
    this.#bytesUntilCheck -= bytes;
    if (this.#bytesUntilCheck > 0) return;
    this.#bytesUntilCheck = ARRIVAL_STEP_BYTES;
    const path = this.#directory;
    const freeBytes = await this.#fs.freeBytes?.(path);
    if (freeBytes === undefined) return;
    this.#freeAtFirst ??= freeBytes;
    const { bytesMax, share } = ARRIVAL_RESERVE;
    if (freeBytes >= Math.min(bytesMax, this.#freeAtFirst * share)) return;
    throw new StorageError(
      "NO_SPACE",
      `${path}: no space is left for the leader's store: of ${this.#freeAtFirst} free bytes only ` +
        `${freeBytes} remain; free some space, and the leader will send it again`,
      { path },
    );
  }
}
