import { readSync } from "node:fs";
import { basename } from "node:path";
import type { SentFile } from "../../../port/packed-formats.ts";
import type { HeldFiles } from "../recovery/held-files.ts";
import type { CheckedBlocks } from "./checked-blocks.ts";
import { Levels } from "./levels.ts";
import { LogCursor, type LoggedVersion, readLogs } from "./log-cursor.ts";
import type { OpenLog } from "./log-format.ts";
import type { RecordCursor, StoredRange } from "./record-cursor.ts";
import { TableCursor } from "./table-cursor.ts";
import { TableFiles } from "./table-files.ts";
import type { OpenTable } from "./table-format.ts";
import { verifyTables } from "./verify-tables.ts";

/**
 * A store's files at one moment: the tables, and the logs of records not yet in a table. They hold
 * what LevelDB itself would recover after a kill.
 */
export class StoreFiles {
  readonly #held: HeldFiles;
  readonly #files: TableFiles;
  #levels: Levels | undefined;
  #numbers: ReadonlySet<number> | undefined;
  /**
   * The changes in the logs. The first scan parses them, since a view often serves many short
   * scans.
   */
  #logged: readonly LoggedVersion[] | undefined;

  /** @param held this object takes ownership, and releases the files in `close` */
  constructor(directory: string, held: HeldFiles) {
    this.#held = held;
    this.#files = new TableFiles(directory);
  }

  /** Whether the table with this number is one of the files. */
  has(number: number): boolean {
    this.#numbers ??= new Set(this.#held.tables.map((table) => table.number));
    return this.#numbers.has(number);
  }

  /**
   * Cursors over the runs that may hold records of a range. They are ordered newest first, the
   * order in which LevelDB searches for a key.
   * @param checked if given, every block that is read is verified and recorded here
   */
  runs(range: StoredRange, checked?: CheckedBlocks): RecordCursor[] {
    this.#logged ??= readLogs(this.#held.logs.map(readLog));
    this.#levels ??= new Levels(this.#held.tables);
    const runs: RecordCursor[] = [new LogCursor(this.#logged)];
    for (const run of this.#levels.runs(range)) {
      const tables = run.map(({ number }) => this.#files.table(number));
      runs.push(new TableCursor(tables, range, checked));
    }
    return runs;
  }

  /**
   * Checks every block of every table, to find the one with a corrupt record.
   * @throws BackendError "CORRUPT" naming the table
   */
  verify(): void {
    const tables: OpenTable[] = this.#held.tables.map(({ number }) => this.#files.table(number));
    for (const _ of verifyTables(tables, ["small", "large"]));
  }

  /**
   * The files that another LevelDB needs to open this store. Each table is verified first; the logs
   * and the manifest are verified by whoever opens them.
   * @throws (while iterating) BackendError "CORRUPT" naming the table
   */
  *toSend(): Generator<SentFile, void> {
    const { tables, logs, manifest } = this.#held;
    for (const { number, sizeBytes } of tables) {
      const table = this.#files.table(number);
      for (const _ of verifyTables([table], ["small", "large"]));
      yield sentFile(table, sizeBytes);
    }
    for (const log of [...logs, manifest]) yield sentFile(log, log.length);
    const current = Buffer.from(`${basename(manifest.file)}\n`);
    const read = (into: Buffer): number => current.copy(into);
    yield { owner: "engine", name: "CURRENT", sizeBytes: current.length, read };
  }

  async close(): Promise<void> {
    this.#files.close();
    await this.#held.release();
  }
}

/**
 * @param open its descriptor is fetched for each read, because a table may be reopened meanwhile
 */
function sentFile(open: Pick<OpenLog, "file" | "descriptor">, sizeBytes: number): SentFile {
  const read = (into: Buffer, position: number): number =>
    readSync(open.descriptor, into, 0, into.length, position);
  return { owner: "engine", name: basename(open.file), sizeBytes, read };
}

function readLog({ file, descriptor, length }: OpenLog): {
  readonly file: string;
  readonly bytes: Buffer;
} {
  const bytes = Buffer.alloc(length);
  return { file, bytes: bytes.subarray(0, readSync(descriptor, bytes, 0, length, 0)) };
}
