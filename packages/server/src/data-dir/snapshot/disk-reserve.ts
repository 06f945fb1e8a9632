import type { ByteSource } from "@kvorum/backends/recordstream";
import type { FileSystem } from "@kvorum/base";
import { StorageError } from "../storage-error.ts";
import { ARRIVAL_RESERVE, ARRIVAL_STEP_BYTES } from "./limits.ts";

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

  /** The same source, whose bytes are admitted. @param check runs before each read, and may throw */
  guardSource(source: ByteSource, check?: () => void): ByteSource {
    const read = async (count: number): Promise<Buffer> => {
      check?.();
      await this.admit(count);
      return source.read(count);
    };
    return { read, end: () => source.end() };
  }

  /** The same for chunks. */
  async *guardChunks(chunks: AsyncIterable<Buffer>, check: () => void): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      check();
      await this.admit(chunk.length);
      yield chunk;
    }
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
