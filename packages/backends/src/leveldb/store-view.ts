import type { BatchMemory } from "../common/batch-memory.js";
import { CheckedBuilder } from "../common/checked-builder.js";
import type { ServedView } from "../common/serve-scans.js";
import type { ServedVerification } from "../common/serve-verification.js";
import type { PackedRecords } from "../fast-paths.js";
import type { SentFile } from "../filestream/write-pieces.js";
import type { Bucket, ScanRange } from "../port.js";
import { storedRange } from "./key-codec.js";
import { RecordMerge } from "./record-cursor.js";
import type { StoreFiles } from "./store-files.js";
import type { UnverifiedTables } from "./unverified-tables.js";

/** The verification of the tables, in the thread that scans. */
export interface TableVerification extends ServedVerification {
  /** What scans have checked is left out of it. */
  readonly tables: UnverifiedTables;
}

/**
 * A view in the scanning thread. It reads the files themselves, because a snapshot of LevelDB is
 * not to be had (`holdFiles` says why), and because LevelDB's iterator makes two objects with
 * memory of their own for each record and takes twice the time.
 */
export class StoreView implements ServedView {
  readonly #directory: string;
  readonly #files: StoreFiles;
  readonly #verification: TableVerification | undefined;
  /** Scans that hold the verification up. */
  #pauses = 0;

  /**
   * @param files become the view's, which closes them
   * @param verification when tables are left to verify: it waits for scans and skips what they read
   */
  constructor(directory: string, files: StoreFiles, verification?: TableVerification) {
    this.#directory = directory;
    this.#files = files;
    this.#verification = verification;
  }

  *scan(bucket: Bucket, range: ScanRange, memory: BatchMemory): Generator<PackedRecords, void> {
    const stored = storedRange(bucket, range);
    this.#pause();
    try {
      const runs = this.#files.runs(stored, this.#verification?.tables.checked);
      const records = new RecordMerge(this.#directory, runs, stored);
      const builder = new CheckedBuilder({
        file: this.#directory,
        bucket,
        memory,
        inOrder: true,
      });
      for (let record = records.next(); record !== undefined; record = records.next()) {
        builder.addStored(record);
        if (builder.full) yield builder.take();
      }
      // What the files of the view hold of tables that were replaced since the start.
      this.#verification?.tables.check(stored, (number) => this.#files.has(number));
      if (!builder.empty) yield builder.take();
    } catch (error) {
      this.#files.verify();
      throw error;
    } finally {
      this.#resume();
    }
  }

  files(): Iterable<SentFile> {
    return this.#files.toSend();
  }

  #pause(): void {
    this.#pauses++;
    this.#verification?.pause();
  }

  #resume(): void {
    if (this.#pauses === 0) return;
    this.#pauses--;
    this.#verification?.resume();
  }

  async close(): Promise<void> {
    // Of scans that nobody has read to their end.
    while (this.#pauses > 0) this.#resume();
    await this.#files.close();
  }
}
