import { fstatSync, readSync } from "node:fs";

/** Where a page stands in memory. */
export interface PageAt {
  readonly bytes: Buffer;
  /** Position of the page in `bytes`. */
  readonly at: number;
}

/**
 * Reads only the requested pages of a file.
 *
 * Rejected: reading a 1 MiB window around them. Compactions scatter a tree's leaves, so each leaf
 * needed its own window: 32 s for a cached file of 870 MB.
 */
export class PageFile {
  readonly sizeBytes: number;
  readonly #descriptor: number;
  readonly #pageBytes: number;
  #bytes = Buffer.alloc(0);
  /** The pages in `#bytes`. */
  #first = 0;
  #end = 0;

  constructor(descriptor: number, pageBytes: number) {
    this.#descriptor = descriptor;
    this.sizeBytes = fstatSync(descriptor).size;
    this.#pageBytes = pageBytes;
  }

  /**
   * A page that lies within the file; valid until the next call.
   * @param runEnd the pages before this one are wanted next, and are read with it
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
