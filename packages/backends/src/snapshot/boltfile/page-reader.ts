import type { File } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";
import { ChunkMemory } from "./chunk-memory.ts";
import { FIRST_DATA_PAGE, formatError, PAGE_HEADER_BYTES } from "./format.ts";
import { PAGE_BYTES_MAX, READ_AHEAD_PAGE_BYTES_MAX, READ_GROUP_BYTES } from "./limits.ts";

export interface PageReaderOptions {
  readonly pageSize: number;
  readonly pageCount: number;
}

/** The weight of the newest page in the moving average of page lengths. */
const NEWEST_SHARE = 1 / 16;

/** Reads pages by id. */
export class PageReader {
  readonly path: string;
  readonly pageSize: number;
  readonly pageCount: number;
  /**
   * The pool for prefetched pages. A fresh buffer for each read would count against the heap limit,
   * and cause repeated full GCs.
   */
  readonly memory: ChunkMemory;
  readonly #file: File;
  /** The moving average length of recently read pages, including their overflow pages. */
  #meanLength = 1;

  /** @param options.pageCount already checked: the file holds that many pages */
  constructor(file: File, options: PageReaderOptions) {
    this.#file = file;
    this.path = file.path;
    this.pageSize = options.pageSize;
    this.pageCount = options.pageCount;
    this.memory = new ChunkMemory(Math.min(2 * READ_GROUP_BYTES, this.pageCount * this.pageSize));
  }

  /** In pages: enough for most, with their overflow. Only a page's own header tells its length. */
  get likelyLength(): number {
    return Math.round(2 * this.#meanLength - 1);
  }

  has(id: number): boolean {
    return id >= FIRST_DATA_PAGE && id < this.pageCount;
  }

  /** @throws BackendError "FORMAT" unless the file has this page */
  requirePage(id: number): void {
    if (!this.has(id)) throw formatError(this.path, `page ${id}: out of bounds: ${this.pageCount}`);
  }

  /**
   * The whole page with its overflow pages; the bytes are the caller's to keep.
   * @throws BackendError "FORMAT" when the page leaves the file or is too large, "IO"
   */
  async page(id: number): Promise<Buffer> {
    this.requirePage(id);
    const head = await this.read(id, Buffer.allocUnsafeSlow(this.pageSize));
    const size = this.sizeOf(id, head, 0);
    return size === head.length ? head : this.read(id, Buffer.allocUnsafeSlow(size));
  }

  /**
   * The bytes of a page with its overflow pages, by its header at `start`.
   * @throws BackendError "FORMAT" when the page leaves the file or is too large
   */
  sizeOf(id: number, bytes: Buffer, start: number): number {
    const length = 1 + bytes.readUInt32LE(start + PAGE_HEADER_BYTES - 4);
    const size = length * this.pageSize;
    const counted = Math.min(size, READ_AHEAD_PAGE_BYTES_MAX) / this.pageSize;
    this.#meanLength += (counted - this.#meanLength) * NEWEST_SHARE;
    if (id + length > this.pageCount) {
      const what = `page ${id}: its ${length - 1} overflow pages pass the end (${this.pageCount})`;
      throw formatError(this.path, what);
    }
    if (size > PAGE_BYTES_MAX) {
      throw formatError(this.path, `page ${id}: ${size} bytes exceed ${PAGE_BYTES_MAX}`);
    }
    return size;
  }

  /**
   * Fills `into` with the pages from `first` on, and returns it.
   * @throws BackendError "FORMAT" when the file was cut short, "IO"
   */
  async read(first: number, into: Buffer): Promise<Buffer> {
    const position = first * this.pageSize;
    const done = await readFully(this.#file, into, position);
    if (done < into.length) {
      throw formatError(this.path, `ends at byte ${position + done}, inside page data`);
    }
    return into;
  }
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
