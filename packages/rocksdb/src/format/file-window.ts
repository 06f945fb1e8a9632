import type { FileHandle } from "node:fs/promises";

/** The size of one read; verifying it takes about a millisecond. */
const WINDOW_BYTES = 1024 * 1024;

/** Reads an immutable file, mostly sequentially, with few system calls. */
export class FileWindow {
  readonly sizeBytes: number;
  readonly #file: FileHandle;
  #memory = Buffer.alloc(0);
  #start = 0;
  #end = 0;

  /** The caller still owns `file`, and closes it. */
  constructor(file: FileHandle, sizeBytes: number) {
    this.#file = file;
    this.sizeBytes = sizeBytes;
  }

  /**
   * The bytes are valid until the next call. Undefined if the file does not have all of them.
   * @throws errors of the file
   */
  async read(position: number, count: number): Promise<Buffer | undefined> {
    const end = position + count;
    if (position < 0 || end > this.sizeBytes) return undefined;
    if (position < this.#start || end > this.#end) await this.#moveTo(position, count);
    if (end > this.#end) return undefined;
    return this.#memory.subarray(position - this.#start, end - this.#start);
  }

  async #moveTo(position: number, count: number): Promise<void> {
    const wanted = Math.max(count, Math.min(WINDOW_BYTES, this.sizeBytes - position));
    if (this.#memory.length < wanted) this.#memory = Buffer.allocUnsafe(wanted);
    const { bytesRead } = await this.#file.read(this.#memory, 0, wanted, position);
    this.#start = position;
    this.#end = position + bytesRead;
  }
}
