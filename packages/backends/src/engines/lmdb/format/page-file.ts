import { fstatSync, readSync } from "node:fs";

/** The location of a page in memory. */
export interface PageAt {
  readonly bytes: Buffer;
  /** Position of the page in `bytes`. */
  readonly at: number;
}

/**
 * Reads only the requested pages of a file.
 *
 * It does not read a larger block around each page, because compactions scatter a tree's leaves, so
 * each leaf would need a block of its own. With blocks of 1 MiB, verifying a cached file of 870 MB
 * took 32 s.
 */
export class PageFile {
  readonly sizeBytes: number;
  readonly #descriptor: number;
  readonly #pageBytes: number;
  #bytes = Buffer.alloc(0);
  /** `#bytes` holds the pages [#first, #end). */
  #first = 0;
  #end = 0;

  constructor(descriptor: number, pageBytes: number) {
    this.#descriptor = descriptor;
    this.sizeBytes = fstatSync(descriptor).size;
    this.#pageBytes = pageBytes;
  }

  /**
   * Returns a page, which must lie within the file. Its bytes are valid until the next call.
   * @param runEnd the pages [number, runEnd) are read together, because the caller needs them next
   */
  page(number: number, runEnd = number + 1): PageAt {
    if (number < this.#first || number >= this.#end) this.#read(number, runEnd);
    return { bytes: this.#bytes, at: (number - this.#first) * this.#pageBytes };
  }

  #read(first: number, end: number): void {
    const length = (end - first) * this.#pageBytes;
    if (this.#bytes.length < length) this.#bytes = Buffer.allocUnsafe(length);
    const read = readSync(this.#descriptor, this.#bytes, 0, length, first * this.#pageBytes);
    this.#bytes.fill(0, read, length);
    this.#first = first;
    this.#end = end;
  }
}
