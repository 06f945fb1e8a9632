import type { Clock } from "@kvorum/base";
import { IdleCheck } from "../../../shared/lifecycle/idle-check.ts";
import type { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { rangeOfKey } from "../key-codec.ts";
import { LEVELDB_HINT_TABLES_MS } from "../limits.ts";
import type { BlockIndexes } from "./block-indexes.ts";
import { Levels } from "./levels.ts";
import type { StoredRange } from "./record-cursor.ts";
import { TableFiles } from "./table-files.ts";
import { endOf } from "./table-format.ts";
import type { LiveTable } from "./version-edit.ts";

export interface BlockHintsOptions {
  readonly directory: string;
  readonly clock: Clock;
  readonly indexes: BlockIndexes;
  /** Lists the live tables. The list may be slightly out of date. */
  readonly liveTables: () => Promise<readonly LiveTable[]>;
}

/**
 * Has the OS prefetch the blocks that LevelDB is about to read for many keys. LevelDB memory-maps
 * its tables, so on its own it waits for one block after another, and Linux reads a lot of unneeded
 * data around each.
 *
 * The list of tables may be a few seconds old. Tables missing from it were written recently, so
 * they are in memory.
 */
export class BlockHints {
  readonly #options: BlockHintsOptions;
  readonly #files: TableFiles;
  readonly #idleCheck = new IdleCheck(() => this.#release());
  #levels = new Levels([]);
  #askAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: BlockHintsOptions) {
    this.#options = options;
    this.#files = new TableFiles(options.directory);
  }

  /**
   * Requests the blocks that may hold these keys of bucket "key".
   * @throws BackendError "CORRUPT" naming a table
   */
  give(readAhead: Pick<ReadAhead, "advise">, keys: readonly Buffer[]): void {
    this.#idleCheck.used();
    this.#renewTables();
    // The keys are sorted, so that each table is opened once and each block is requested once.
    const hinted = new Map<number, number>();
    for (const key of keys.toSorted(Buffer.compare)) {
      const range = rangeOfKey("key", key);
      for (const { number } of this.#levels.runs(range).flat()) {
        this.#hint(readAhead, { number, range, hinted });
      }
    }
  }

  close(): void {
    this.#idleCheck.end();
    this.#release();
  }

  #hint(readAhead: Pick<ReadAhead, "advise">, { number, range, hinted }: Hint): void {
    const table = this.#files.table(number);
    try {
      const [block] = this.#options.indexes.blocksIn(table, range);
      if (block === undefined || hinted.get(number) === block.offset) return;
      hinted.set(number, block.offset);
      readAhead.advise(table.descriptor, block.offset, endOf(block) - block.offset);
    } catch (error) {
      if (!NO_HINT.has((error as NodeJS.ErrnoException).code)) throw error;
    }
  }

  #renewTables(): void {
    const { clock, liveTables } = this.#options;
    if (clock.nowMs() < this.#askAtMs) return;
    this.#askAtMs = Number.POSITIVE_INFINITY;
    const take = (tables: readonly LiveTable[]): void => {
      this.#levels = new Levels(tables);
      this.#askAtMs = clock.nowMs() + LEVELDB_HINT_TABLES_MS;
      // An open descriptor would keep the disk space of a table that LevelDB has replaced.
      this.#files.close();
    };
    // An error means that the store has failed or is closed, and its next call reports that.
    liveTables().then(take, () => {});
  }

  #release(): void {
    this.#files.close();
    this.#options.indexes.clear();
  }
}

interface Hint {
  readonly number: number;
  readonly range: StoredRange;
  /** The offset of the block that was last requested in each table, by table number. */
  readonly hinted: Map<number, number>;
}

/** Errors that only cost a hint: LevelDB has removed the table, or no file descriptor is free. */
const NO_HINT: ReadonlySet<string | undefined> = new Set(["ENOENT", "EMFILE", "ENFILE"]);
