import { messageOf, turn } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { PackedRecords, SentFile } from "../../../port/packed-formats.ts";
import { BackendError, type Bucket, type ScanRange } from "../../../port/port.ts";
import { CheckedBuilder } from "../../../shared/checksum/checked-builder.ts";
import type { BatchMemory } from "../../../shared/scan/batch-memory.ts";
import type { ServedView } from "../../../shared/scan/serve-scans.ts";
import type { ServedVerification } from "../../../shared/scan/serve-verification.ts";
import { RecordMerge } from "../format/record-cursor.ts";
import type { StoreFiles } from "../format/store-files.ts";
import { storedRange } from "../key-codec.ts";
import type { UnverifiedTables } from "../recovery/unverified-tables.ts";

const NAMES_TABLE = /\d{6}\.ldb\b/;

/** The verification of the tables, in the thread that scans. */
export interface TableVerification extends ServedVerification {
  /** The verification skips blocks that scans have checked. */
  readonly tables: UnverifiedTables;
}

/**
 * A view in the scanning thread. It reads the files directly, because LevelDB snapshots can't be
 * used (see `holdFiles`). Also, LevelDB's iterator allocates two objects with their own memory per
 * record, and takes twice as long.
 */
export class StoreView implements ServedView {
  readonly #directory: string;
  readonly #files: StoreFiles;
  readonly #verification: TableVerification | undefined;
  /** Scans that are pausing the verification. */
  #pauses = 0;
  #isClosed = false;

  /**
   * @param files owned and closed by the view
   * @param verification set if tables remain to be verified; it waits for scans and skips what they
   *   read
   */
  constructor(directory: string, files: StoreFiles, verification?: TableVerification) {
    this.#directory = directory;
    this.#files = files;
    this.#verification = verification;
  }

  async *scan(
    bucket: Bucket,
    range: ScanRange,
    memory: BatchMemory,
  ): AsyncGenerator<PackedRecords, void> {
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
      for (let found = records.nextOrPause(); found !== undefined; found = records.nextOrPause()) {
        if (found === "pause") await this.#yieldToCommits();
        else builder.addStored(found);
        if (builder.full) yield builder.take();
      }
      // Verify this range in the tables that were replaced since startup: their data is in the
      // view.
      this.#verification?.tables.check(stored, (number) => this.#files.has(number));
      if (!builder.empty) yield builder.take();
    } catch (error) {
      // Finding the corrupt table may take minutes, during which nothing is committed.
      if (!this.#isClosed && !NAMES_TABLE.test(messageOf(error))) this.#files.verify();
      throw error;
    } finally {
      this.#resume();
    }
  }

  *files(): Iterable<SentFile> {
    // A table that LevelDB compacted from a corrupt one passes its own checksums.
    this.#verification?.tables.check(storedRange("key", {}), (number) => this.#files.has(number));
    yield* this.#files.toSend();
  }

  /** Yields, because this thread also runs the commits. */
  async #yieldToCommits(): Promise<void> {
    await turn(nodeClock);
    if (this.#isClosed) throw new BackendError("CLOSED", `${this.#directory}: the view is closed`);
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
    this.#isClosed = true;
    // Release the pauses of abandoned scans.
    while (this.#pauses > 0) this.#resume();
    await this.#files.close();
  }
}
