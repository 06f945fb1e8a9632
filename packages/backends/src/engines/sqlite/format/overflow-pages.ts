import type { PageFile } from "./page-file.ts";
import { OVERFLOW_HEADER_BYTES, readUint32 } from "./page-format.ts";

/**
 * Reads overflow pages. Those of neighbouring records often follow each other in the file, with
 * leaves between them. So a page that lies shortly after the previous ones is read as part of a
 * longer run. Two runs are cached, because a leaf may be requested before the overflow pages that
 * precede it.
 */
export class OverflowPages {
  /** The needed pages were prefetched. Reading their neighbours as well would wait for the disk. */
  areFetched = false;
  readonly #pages: PageFile;
  /** The run that was used last. */
  #last: Run;
  #other: Run;

  constructor(pages: PageFile) {
    this.#pages = pages;
    this.#last = emptyRun(pages.pageBytes);
    this.#other = emptyRun(pages.pageBytes);
  }

  /**
   * Fills `target` with the payload of the pages from `first` on.
   * @param overflowBytes how much payload each page holds
   * @throws BackendError "CORRUPT"
   */
  copyTo(target: Buffer, first: number, overflowBytes: number): void {
    let next = first;
    for (let at = 0; at < target.length; at += overflowBytes) {
      const page = this.#find(next);
      const { bytes } = this.#last;
      const start = page + OVERFLOW_HEADER_BYTES;
      bytes.copy(target, at, start, start + Math.min(overflowBytes, target.length - at));
      next = readUint32(bytes, page);
    }
  }

  /**
   * Copies a page that is no overflow page, but may be in the same run, such as a leaf.
   * @throws BackendError "CORRUPT"
   */
  copyPage(target: Buffer, number: number): void {
    const page = this.#find(number);
    this.#last.bytes.copy(target, 0, page, page + this.#pages.pageBytes);
  }

  /**
   * A page's offset in the last run.
   * @throws BackendError "CORRUPT" if there is no such page
   */
  #find(number: number): number {
    if (!has(this.#last, number)) {
      // Keep the run that this page follows, and evict the other.
      if (has(this.#other, number) || isBehind(this.#other, number)) this.#swap();
      if (!has(this.#last, number)) {
        const { end } = this.#last;
        const isNext =
          !this.areFetched && isBehind(this.#last, number) && number <= this.#pages.pageCount;
        this.#swap();
        this.#read(isNext ? end : number, isNext ? RUN_PAGES_MAX : 1);
      }
    }
    return (number - this.#last.first) * this.#pages.pageBytes;
  }

  #swap(): void {
    [this.#last, this.#other] = [this.#other, this.#last];
  }

  #read(first: number, countMax: number): void {
    const run = this.#last;
    const count = Math.max(1, Math.min(countMax, this.#pages.pageCount - first + 1));
    run.end = run.first;
    this.#pages.read(run.bytes, first, count);
    run.first = first;
    run.end = first + count;
  }
}

/** A run of contiguous pages. */
interface Run {
  readonly bytes: Buffer;
  first: number;
  end: number;
}

function emptyRun(pageBytes: number): Run {
  return { bytes: Buffer.allocUnsafeSlow(RUN_PAGES_MAX * pageBytes), first: 1, end: 1 };
}

function has({ first, end }: Run, number: number): boolean {
  return number >= first && number < end;
}

/** Whether a page lies shortly after a run, which suggests that more pages will follow. */
function isBehind({ end }: Run, number: number): boolean {
  return number >= end && number < end + RUN_PAGES_MAX;
}

/** The most pages of a run: 64 KiB at 4 KiB a page. */
const RUN_PAGES_MAX = 16;
