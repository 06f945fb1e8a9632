/** Pages of one part, a bit each. */
const PART_PAGES = 1 << 15;

/**
 * A set of page numbers that allocates memory only for the parts of the file it has pages in. Most
 * walks see one page, and a bitmap for a whole 100 GB file would cost them 5 ms.
 */
export class PageSet {
  readonly #parts = new Map<number, Uint8Array>();

  /** @returns false when it had the page already */
  add(page: number): boolean {
    const number = Math.floor(page / PART_PAGES);
    let part = this.#parts.get(number);
    if (part === undefined) {
      part = new Uint8Array(PART_PAGES >> 3);
      this.#parts.set(number, part);
    }
    const place = page - number * PART_PAGES;
    const before = part[place >> 3]!;
    part[place >> 3] = before | (1 << (place & 7));
    return part[place >> 3] !== before;
  }
}
