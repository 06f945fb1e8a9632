import type { File } from "@kvorum/base";
import { ARRIVAL_GROWTH_BYTES } from "./limits.ts";

/**
 * Writes an incoming file sequentially, and extends a large one ahead of the writes. On a write
 * that extends a file, XFS preallocates as much again as the file holds, which `DiskReserve` would
 * mistake for a full disk. Calls go one at a time, and throw the file's errors.
 */
export class GrowingFile {
  readonly #file: File;
  #writtenEnd = 0;
  #holeEnd = 0;

  /** Owns the file, which is empty. */
  constructor(file: File) {
    this.#file = file;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    this.#writtenEnd = position + bytes.length;
    if (this.#writtenEnd > Math.max(this.#holeEnd, ARRIVAL_GROWTH_BYTES)) {
      this.#holeEnd = this.#writtenEnd + ARRIVAL_GROWTH_BYTES;
      await this.#file.truncate(this.#holeEnd);
    }
    await this.#file.write(bytes, position);
  }

  /** Makes the file durable, with the length of what was written. No write may follow. */
  async sync(): Promise<void> {
    if (this.#holeEnd > this.#writtenEnd) await this.#file.truncate(this.#writtenEnd);
    await this.#file.sync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
