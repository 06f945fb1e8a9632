import { lockPageOf } from "./page-format.js";

/** The pages written by the commits in SQLite's WAL. */
export class WalPages {
  readonly #lockPage: number;
  readonly #committed = new Set<number>();
  #pending: number[] = [];
  /** The store's page count after the last commit; 0 without one. */
  #pageCount = 0;

  constructor(readonly pageBytes: number) {
    this.#lockPage = lockPageOf(pageBytes);
  }

  /**
   * Records the WAL's next frame.
   * @param pageCount the store's size in pages if the frame ends a commit, else 0
   */
  add(page: number, pageCount: number): void {
    this.#pending.push(page);
    if (pageCount === 0) return;
    for (const committed of this.#pending) this.#committed.add(committed);
    this.#pending = [];
    this.#pageCount = pageCount;
  }

  /**
   * The last page that only the file has: all later ones are in the WAL. Undefined if the WAL has
   * no commit. Never 0, because SQLite removes the WAL of an empty file.
   */
  lastPageOfFile(): number | undefined {
    if (this.#pageCount === 0) return undefined;
    let page = this.#pageCount;
    while (page > 1 && (this.#committed.has(page) || page === this.#lockPage)) page--;
    return page;
  }
}
