import { closeSync, fstatSync, openSync, readFileSync, readSync } from "node:fs";
import { basename, join } from "node:path";
import { LEVELDB_MANIFEST_READ_BYTES } from "../limits.ts";
import { BLOCK_BYTES, logRecords, type OpenLog } from "./log-format.ts";
import { applyEdit, type ChangingFiles, type LiveFiles } from "./version-edit.ts";

/**
 * A store's manifest: the log of changes to its live files. It grows while the store is open, so
 * each read continues where the last one ended.
 */
export class Manifest {
  readonly file: string;
  readonly #descriptor: number;
  readonly #live: ChangingFiles = {
    tables: new Map(),
    firstLog: 0,
    previousLog: 0,
    lastSequence: 0,
  };
  /** The end offset of the last complete record. */
  #recordsEnd = 0;
  #sizeBytes = 0;

  private constructor(file: string) {
    this.file = file;
    this.#descriptor = openSync(file, "r");
  }

  /** Opens the manifest that CURRENT names. Undefined if it names none, or that file is missing. */
  static open(directory: string): Manifest | undefined {
    const name = Manifest.nameIn(directory);
    return name === undefined ? undefined : ifThere(() => new Manifest(join(directory, name)));
  }

  /** The manifest's name from the file CURRENT; undefined if that is absent or corrupt. */
  static nameIn(directory: string): string | undefined {
    const current = ifThere(() => readFileSync(join(directory, "CURRENT"), "latin1"));
    return /^(MANIFEST-\d+)\n$/.exec(current ?? "")?.[1];
  }

  get recordsEnd(): number {
    return this.#recordsEnd;
  }

  /** The part of the file that `read` has parsed. Its descriptor is valid until `close`. */
  get records(): OpenLog {
    return { file: this.file, descriptor: this.#descriptor, length: this.#recordsEnd };
  }

  /**
   * Whether `read` found a store's first manifest without any record. LevelDB doesn't sync that
   * manifest, and replaces it before the first open completes. So such a store has never held data.
   */
  get isUnused(): boolean {
    return this.#recordsEnd === 0 && basename(this.file) === FIRST_MANIFEST;
  }

  /** Whether the file has not grown since the last `read`. */
  get isRead(): boolean {
    return fstatSync(this.#descriptor).size === this.#sizeBytes;
  }

  /**
   * Applies the complete records that were added since the last call, and returns the live files.
   * The next call modifies the returned object.
   * @throws BackendError "ENGINE" if another version of LevelDB wrote the manifest
   */
  read(): LiveFiles {
    this.#sizeBytes = fstatSync(this.#descriptor).size;
    let lengthMax = LEVELDB_MANIFEST_READ_BYTES;
    while (this.#recordsEnd < this.#sizeBytes) {
      const start = this.#recordsEnd - (this.#recordsEnd % BLOCK_BYTES);
      const length = Math.min(this.#sizeBytes - start, lengthMax);
      const before = this.#recordsEnd;
      this.#apply(this.#bytes(start, length), start);
      if (this.#recordsEnd > before) continue;
      if (start + length >= this.#sizeBytes) break;
      // The next record doesn't fit into one read of this length.
      lengthMax *= 2;
    }
    return this.#live;
  }

  /** The bytes after the intact records, from the start of their block. */
  tail(): { readonly log: Buffer; readonly recordsEnd: number } {
    const start = this.#recordsEnd - (this.#recordsEnd % BLOCK_BYTES);
    const log = this.#bytes(start, this.#sizeBytes - start);
    return { log, recordsEnd: this.#recordsEnd - start };
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #apply(log: Buffer, start: number): void {
    const records = logRecords(log, this.#recordsEnd - start);
    let next = records.next();
    for (; !next.done; next = records.next()) applyEdit(next.value, this.#live, this.file);
    this.#recordsEnd = start + next.value;
  }

  #bytes(start: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    return bytes.subarray(0, readSync(this.#descriptor, bytes, 0, length, start));
  }
}

const FIRST_MANIFEST = "MANIFEST-000001";

function ifThere<Found>(read: () => Found): Found | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** The number in the name of a table or log. */
export function fileNumber(path: string): number {
  return Number(/(\d+)\.\w+$/.exec(path)?.[1] ?? Number.NaN);
}
