import { fileNumber } from "./manifest.js";

/**
 * The table blocks found intact since the store was opened. A block that a scan has checked need
 * not be read again to verify its table: LevelDB never changes a table or reuses its number.
 */
export class CheckedBlocks {
  /** By the number of the table. */
  readonly #offsets = new Map<number, Set<number>>();
  readonly #tables: Pick<ReadonlySet<number>, "has"> | undefined;

  /** @param tables the numbers of those of which it is taken down, and may change; else of all */
  constructor(tables?: Pick<ReadonlySet<number>, "has">) {
    this.#tables = tables;
  }

  /**
   * The offsets of the checked blocks in a table; what is added to them counts. Undefined for a
   * table of which nobody wants to know.
   */
  of(file: string): Set<number> | undefined {
    const number = fileNumber(file);
    if (this.#tables?.has(number) === false) return undefined;
    let offsets = this.#offsets.get(number);
    if (offsets === undefined) {
      offsets = new Set();
      this.#offsets.set(number, offsets);
    }
    return offsets;
  }

  /** Forgets the blocks of a table. */
  forget(number: number): void {
    this.#offsets.delete(number);
  }
}
