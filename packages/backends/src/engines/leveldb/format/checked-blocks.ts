import { fileNumber } from "./manifest.ts";

/**
 * The table blocks found intact since the store was opened. A block that a scan has checked need
 * not be read again to verify its table: LevelDB never changes a table or reuses its number.
 */
export class CheckedBlocks {
  /** The offsets of the checked blocks, by table number. */
  readonly #offsets = new Map<number, Set<number>>();
  readonly #tables: Pick<ReadonlySet<number>, "has"> | undefined;

  /** @param tables the numbers of the tables to track; the set may change. Default: all. */
  constructor(tables?: Pick<ReadonlySet<number>, "has">) {
    this.#tables = tables;
  }

  /**
   * The offsets of a table's checked blocks. The caller adds those that it checks. Undefined if the
   * table is not tracked.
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
