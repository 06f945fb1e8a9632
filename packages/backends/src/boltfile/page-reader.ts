import type { File } from "@kvorum/base";
import { BackendError } from "../port.js";
import { FIRST_DATA_PAGE, formatError, PAGE_HEADER_BYTES } from "./format.js";
import { PAGE_BYTES_MAX, READ_AHEAD_PAGE_BYTES_MAX } from "./limits.js";

export interface PageReaderOptions {
  readonly pageSize: number;
  readonly pageCount: number;
}

/** The weight of the newest page in the moving average of page lengths. */
const NEWEST_SHARE = 1 / 16;

/**
 * Reads pages by id. Buffers are never reused, so slices of a page stay valid for as long as
 * somebody holds them.
 */
export class PageReader {
  readonly path: string;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly #file: File;
  /** The moving average length of recently read pages, including their overflow pages. */
  #meanLength = 1;

  /** @param options.pageCount already checked: the file holds that many pages */
  constructor(file: File, options: PageReaderOptions) {
    this.#file = file;
    this.path = file.path;
    this.pageSize = options.pageSize;
    this.pageCount = options.pageCount;
  }

  /** In pages: enough for most, with their overflow. Only a page's own header tells its length. */
  get likelyLength(): number {
    return Math.round(2 * this.#meanLength - 1);
  }

  has(id: number): boolean {
    return id >= FIRST_DATA_PAGE && id < this.pageCount;
  }

  /**
   * The whole page with its overflow pages; the bytes are the caller's to keep.
   * @param head what has been read from the page's beginning on, one page at least
   * @throws BackendError "FORMAT" when the page leaves the file or is too large, "IO"
   */
  async page(id: number, head?: Buffer): Promise<Buffer> {
    if (!this.has(id)) throw formatError(this.path, `page ${id}: out of bounds: ${this.pageCount}`);
    const bytes = head ?? (await this.read(id, 1));
    const length = lengthOf(bytes);
    const size = length * this.pageSize;
    const counted = Math.min(size, READ_AHEAD_PAGE_BYTES_MAX) / this.pageSize;
    this.#meanLength += (counted - this.#meanLength) * NEWEST_SHARE;
    if (size <= bytes.length) return bytes.subarray(0, size);
    if (id + length > this.pageCount) {
      const what = `page ${id}: its ${length - 1} overflow pages pass the end (${this.pageCount})`;
      throw formatError(this.path, what);
    }
    if (size > PAGE_BYTES_MAX) {
      throw formatError(this.path, `page ${id}: ${size} bytes exceed ${PAGE_BYTES_MAX}`);
    }
    return this.read(id, length);
  }

  /**
   * The bytes of `count` pages from `first` on, or of those that the file has from there.
   * @throws BackendError "FORMAT" when the file was cut short, "IO"
   */
  async read(first: number, count: number): Promise<Buffer> {
    const position = first * this.pageSize;
    const bytes = Buffer.allocUnsafeSlow(Math.min(count, this.pageCount - first) * this.pageSize);
    const done = await readFully(this.#file, bytes, position);
    if (done < bytes.length) {
      throw formatError(this.path, `ends at byte ${position + done}, inside page data`);
    }
    return bytes;
  }
}

/** In pages, its overflow included. */
export function lengthOf(page: Buffer): number {
  return 1 + page.readUInt32LE(PAGE_HEADER_BYTES - 4);
}

/**
 * Reads until `into` is full or the file ends; resolves to the count.
 * @throws BackendError "IO"
 */
export async function readFully(file: File, into: Buffer, position: number): Promise<number> {
  let done = 0;
  try {
    while (done < into.length) {
      const count = await file.read(done === 0 ? into : into.subarray(done), position + done);
      if (count === 0) break;
      done += count;
    }
  } catch (cause) {
    throw new BackendError("IO", `${file.path}: reading at byte ${position} failed`, { cause });
  }
  return done;
}
