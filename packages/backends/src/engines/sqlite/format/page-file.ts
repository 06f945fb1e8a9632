import { readSync } from "node:fs";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import type { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { SQLITE_NEAR_PAGES } from "../limits.ts";
import { LAST_ROOT_AT, lockPageOf, RESERVED_AT, USABLE_BYTES_MIN } from "./page-format.ts";
import type { WalFrames } from "./wal-frames.ts";

export interface PageFileOptions {
  /** The path to name in errors. */
  readonly path: string;
  /** A descriptor of the file, which must stay open while pages are read. */
  readonly descriptor: number;
  readonly pageBytes: number;
  /** The store's page count when the view was made. */
  readonly pageCount: number;
  /** Undefined for a closed store, which has no WAL. */
  readonly frames: WalFrames | undefined;
  /** Prefetches pages. Without it, each uncached page is a separate wait for the disk. */
  readonly readAhead?: ReadAhead | undefined;
  /** For a salvage: pages beyond the end of a truncated file read as zeros, and are no error. */
  readonly mayBeTruncated?: boolean;
}

/** Reads a view's pages: from SQLite's WAL if they are there, otherwise from the file. */
export class PageFile {
  readonly pageBytes: number;
  readonly pageCount: number;
  readonly #path: string;
  readonly #descriptor: number;
  readonly #frames: WalFrames | undefined;
  readonly #readAhead: ReadAhead | undefined;
  readonly #mayBeTruncated: boolean;
  #usableBytes: number | undefined;

  constructor(options: PageFileOptions) {
    this.pageBytes = options.pageBytes;
    this.pageCount = options.pageCount;
    this.#path = options.path;
    this.#descriptor = options.descriptor;
    this.#frames = options.frames;
    this.#readAhead = options.readAhead;
    this.#mayBeTruncated = options.mayBeTruncated ?? false;
  }

  /**
   * The bytes of each page, less those reserved at its end.
   * @throws BackendError "CORRUPT"
   */
  get usableBytes(): number {
    if (this.#usableBytes === undefined) {
      this.#usableBytes = this.pageBytes - this.#header()[RESERVED_AT]!;
      if (this.#usableBytes < USABLE_BYTES_MIN) throw this.corrupt(1, "the size of pages");
    }
    return this.#usableBytes;
  }

  /** No table's root lies beyond this page. @throws BackendError "CORRUPT" */
  get lastRoot(): number {
    return this.#header().readUInt32BE(LAST_ROOT_AT) || this.pageCount;
  }

  /**
   * Reads `count` contiguous pages to the start of `target`.
   * @throws BackendError "CORRUPT" if there are no such pages
   */
  read(target: Buffer, page: number, count: number): void {
    const { pageBytes, pageCount } = this;
    const frames = this.#frames;
    if (page < 1 || page + count - 1 > pageCount) throw this.corrupt(page, OUTSIDE);
    if (count === 1 && frames?.read(target, 0, page)) return;
    const start = (page - 1) * pageBytes;
    const length = readSync(this.#descriptor, target, 0, count * pageBytes, start);
    // A checkpoint may be writing pages that are in the WAL, so ignore what the file had for them.
    for (let i = 0; i < count; i++) {
      const isRead = (i + 1) * pageBytes <= length;
      if (isRead && frames?.empty) continue;
      if (frames?.read(target, i * pageBytes, page + i) || isRead) continue;
      // A run of pages may include the lock page, which is never written and never referenced.
      const isPassed = count > 1 && page + i === lockPageOf(pageBytes);
      if (!isPassed && !this.#mayBeTruncated) throw this.corrupt(page + i, OUTSIDE);
      target.fill(0, i * pageBytes, (i + 1) * pageBytes);
    }
  }

  /**
   * Whether it pays to `fetch` these pages, which will be read in order. SQLite reuses free pages
   * for new records, so after some compactions the kernel's read-ahead is useless.
   */
  areScattered(pages: readonly number[]): boolean {
    const isNear = (gap: number): boolean => gap > 0 && gap <= SQLITE_NEAR_PAGES;
    const jumps = pages.filter((page, i) => i > 0 && !isNear(page - pages[i - 1]!)).length;
    return jumps > pages.length / JUMP_EVERY_PAGES && this.#readAhead?.isReadingDisk() === true;
  }

  /**
   * Asks the OS to prefetch pages. Call it only if `areScattered`.
   * @returns the given pages that exist in the store
   */
  fetch(pages: readonly number[]): number[] {
    const there = pages.filter((page) => page >= 1 && page <= this.pageCount);
    const file = { descriptor: this.#descriptor, pageBytes: this.pageBytes };
    this.#readAhead!.advisePages(file, Float64Array.from(there, (page) => page - 1).sort());
    return there;
  }

  corrupt(page: number, what: string): Error {
    return corruptPage(this.#path, page, what);
  }

  #header(): Buffer {
    const page = Buffer.allocUnsafeSlow(this.pageBytes);
    this.read(page, 1, 1);
    return page;
  }
}

/**
 * Pages count as scattered if they jump more often than once in this many. In a new store they jump
 * only at a very large value.
 */
const JUMP_EVERY_PAGES = 16;

const OUTSIDE = "a reference to a page outside the file";
