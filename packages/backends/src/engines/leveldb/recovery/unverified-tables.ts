import { rmdirSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { BlockIndexes } from "../format/block-indexes.ts";
import { CheckedBlocks } from "../format/checked-blocks.ts";
import { Levels } from "../format/levels.ts";
import type { StoredRange } from "../format/record-cursor.ts";
import { TableFiles, tableName } from "../format/table-files.ts";
import { checkBlocks, verifyTables } from "../format/verify-tables.ts";
import { type LiveTable, withBuffers } from "../format/version-edit.ts";
import type { LinkedTables } from "./table-links.ts";

/**
 * The tables that a store was opened with, until the large part of each has been checked. LevelDB
 * compacts without verifying checksums: a corrupt key would be missing from the new table, which
 * would look intact. So every original table is checked, even after LevelDB has replaced it. Hard
 * links keep the tables until then, and need no file descriptors, however many tables there are.
 *
 *     000012.ldb                    LevelDB's name, which it removes with the table
 *     unverified-live-x/000012.ldb  the same file; unlinked once it is verified
 *
 * Until then, readers check what they read. If every block of these tables that can hold a key is
 * intact, LevelDB's result for that key is right, however it has compacted them since.
 *
 * The digest can't replace this check. A store of Kvorum 0.2.0 has none at its first start, and would
 * get one that accepts the loss.
 */
export class UnverifiedTables {
  /** Blocks that scans have checked need not be read again. */
  readonly checked: CheckedBlocks;
  /** The tables that remain to be verified, by their number. */
  readonly #left: Map<number, LiveTable>;
  readonly #levels: Levels;
  readonly #files: TableFiles;
  readonly #links: string;
  readonly #indexes: BlockIndexes;

  /** @param linked may come from another thread, and so have `Uint8Array`s as keys */
  constructor(directory: string, { links, tables }: LinkedTables, indexes = new BlockIndexes()) {
    const own = tables.map(withBuffers);
    this.#indexes = indexes;
    this.#left = new Map(own.map((table) => [table.number, table]));
    this.#levels = new Levels(own);
    this.#links = links;
    this.#files = new TableFiles(directory, links);
    this.checked = new CheckedBlocks(this.#left);
  }

  /**
   * Verifies every block that can hold keys of a range.
   * @param isRead true for a table whose blocks the caller has verified itself
   * @throws BackendError "CORRUPT" naming the table
   */
  check(range: StoredRange, isRead?: (number: number) => boolean): void {
    for (const tables of this.#levels.runs(range)) {
      for (const { number } of tables) {
        if (this.#left.has(number) && !isRead?.(number)) this.#checkTable(number, range);
      }
    }
  }

  /**
   * Verifies all remaining tables, and yields after each megabyte or less. Tables that LevelDB has
   * replaced come first, so that their space is freed.
   * @throws BackendError "CORRUPT" naming the table
   */
  *steps(isLive: (number: number) => boolean): Generator<undefined, void> {
    while (this.#left.size > 0) {
      const number = this.#next(isLive);
      for (const _ of verifyTables([this.#files.table(number)], ["large"], this.checked)) {
        yield undefined;
      }
      unlinkSync(join(this.#links, tableName(number)));
      this.#left.delete(number);
      this.checked.forget(number);
      yield undefined;
    }
    this.close();
    rmdirSync(this.#links);
  }

  close(): void {
    this.#files.close();
    this.#indexes.clear();
  }

  #next(isLive: (number: number) => boolean): number {
    let first: number | undefined;
    for (const number of this.#left.keys()) {
      if (!isLive(number)) return number;
      first ??= number;
    }
    return first!;
  }

  #checkTable(number: number, range: StoredRange): void {
    const table = this.#files.table(number);
    try {
      const blocks = this.#indexes.blocksIn(table, range);
      const done = this.checked.of(table.file);
      for (const _ of checkBlocks(table, blocks, done));
      for (const { offset } of blocks) done?.add(offset);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      // The other thread has verified the table, and removed its link.
      this.#left.delete(number);
    }
  }
}
