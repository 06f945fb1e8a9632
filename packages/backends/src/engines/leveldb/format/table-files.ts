import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { LEVELDB_VIEW_TABLES_MAX } from "../limits.ts";
import { type OpenTable, readTable, type TableParts } from "./table-format.ts";

interface Opened {
  readonly descriptor: number;
  /** The table's metadata. The first scan reads it, since a view often serves many short scans. */
  parts: TableParts | undefined;
}

/** Opens a view's tables on demand, and keeps the most recently read ones open. */
export class TableFiles {
  readonly #directory: string;
  readonly #from: string;
  /** The open tables by path. The most recently read one is last. */
  readonly #opened = new Map<string, Opened>();

  /** @param from the directory to open the files in, if it differs from the one that errors name */
  constructor(directory: string, from = directory) {
    this.#directory = directory;
    this.#from = from;
  }

  /** @param number the caller must keep LevelDB from removing this table */
  table(number: number): OpenTable {
    const name = tableName(number);
    const file = join(this.#directory, name);
    const from = this.#from === this.#directory ? file : join(this.#from, name);
    const opened = (): Opened => this.#openedOf(from);
    return {
      file,
      get descriptor() {
        return opened().descriptor;
      },
      get parts() {
        const table = opened();
        table.parts ??= readTable({ file, descriptor: table.descriptor });
        return table.parts;
      },
    };
  }

  close(): void {
    this.#closeAllBut(0);
  }

  #openedOf(file: string): Opened {
    const opened = this.#opened.get(file) ?? { descriptor: this.#open(file), parts: undefined };
    this.#opened.delete(file);
    this.#opened.set(file, opened);
    return opened;
  }

  #open(file: string): number {
    this.#closeAllBut(LEVELDB_VIEW_TABLES_MAX - 1);
    try {
      return openSync(file, "r");
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (this.#opened.size === 0 || (code !== "EMFILE" && code !== "ENFILE")) throw error;
      this.#closeAllBut(0);
      return openSync(file, "r");
    }
  }

  #closeAllBut(count: number): void {
    for (const [file, { descriptor }] of this.#opened) {
      if (this.#opened.size <= count) return;
      this.#opened.delete(file);
      closeSync(descriptor);
    }
  }
}

/** The name of a table's file. */
export function tableName(number: number): string {
  return `${String(number).padStart(6, "0")}.ldb`;
}
