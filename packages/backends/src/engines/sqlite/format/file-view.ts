import { asBuffer } from "@kvorum/base";
import type { PackedRecords } from "../../../port/packed-formats.ts";
import type { Bucket, ScanRange } from "../../../port/port.ts";
import { CheckedBuilder } from "../../../shared/checksum/checked-builder.ts";
import { CHECKSUM_BYTES, corruptRecord, unseal } from "../../../shared/checksum/record-checksum.ts";
import { toBackendError } from "../../../shared/errors/backend-errors.ts";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import { SCAN_WAITING_BATCHES } from "../../../shared/limits.ts";
import type { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import type { BatchMemory } from "../../../shared/scan/batch-memory.ts";
import type { ServedView } from "../../../shared/scan/serve-scans.ts";
import { type Connection, openConnection } from "../connection.ts";
import { type Asker, beginSnapshot } from "../scan/snapshot.ts";
import { LARGE_VALUES, SPLIT_BUCKET, tableOf } from "../tables.ts";
import type { KeyPlace } from "./compare-keys.ts";
import { LargeValues } from "./large-values.ts";
import { PageFile } from "./page-file.ts";
import { leavesBytes, type RecordVisitor, type StoredCell, TreeScan } from "./tree-scan.ts";
import { WalFrames } from "./wal-frames.ts";

export interface FileViewOptions {
  readonly file: string;
  /** A read-only descriptor of the file, open until all connections to it are closed. */
  readonly descriptor: number;
  /** A connection without a transaction. */
  readonly asker: Asker;
  readonly readAhead?: ReadAhead | undefined;
}

/**
 * A view in the scan thread. A read transaction pins the pages, and scans read them directly from
 * the file and SQLite's WAL.
 */
export class FileView implements ServedView {
  readonly #file: string;
  readonly #connection: Connection;
  readonly #frames: WalFrames;
  readonly #pages: PageFile;
  readonly #roots: ReadonlyMap<string, number>;

  constructor({ file, descriptor, asker, readAhead }: FileViewOptions) {
    this.#file = file;
    this.#connection = openConnection(file, { mayCreate: false });
    let frames: WalFrames | undefined;
    try {
      frames = new WalFrames(`${file}-wal`);
      const snapshot = beginSnapshot(this.#connection, asker, frames);
      const { header, frameCount, pageBytes, pageCount } = snapshot;
      frames.find(header, frameCount, pageBytes);
      this.#frames = frames;
      this.#roots = snapshot.roots;
      this.#pages = new PageFile({
        path: file,
        descriptor,
        pageBytes,
        pageCount,
        frames,
        readAhead,
      });
    } catch (error) {
      frames?.close();
      this.#connection.close();
      throw toBackendError(error, file);
    }
  }

  *scan(bucket: Bucket, range: ScanRange, memory: BatchMemory): Generator<PackedRecords, void> {
    const pages = this.#pages;
    const collector = new Collector({
      file: this.#file,
      bucket,
      memory,
      windowBytes: leavesBytes(pages.pageBytes),
      largeValues:
        bucket === SPLIT_BUCKET ? new LargeValues(pages, this.#rootOf(LARGE_VALUES)) : undefined,
    });
    const { start, end } = range;
    const tree = new TreeScan(pages, this.#rootOf(tableOf(bucket)), {
      range: { start: start && asBuffer(start), end: end && asBuffer(end) },
      visitor: collector,
    });
    while (tree.step()) {
      for (const batch of collector.takeFull()) yield batch;
    }
    collector.finish();
    yield* collector.takeFull();
  }

  close(): void {
    this.#frames.close();
    this.#connection.close();
  }

  #rootOf(table: string): number {
    const root = this.#roots.get(table);
    if (root === undefined) throw corruptPage(this.#file, 1, `no table "${table}"`);
    // A corrupt root number that names an inner page would look like a table with fewer records.
    if (root > this.#pages.lastRoot) throw corruptPage(this.#file, 1, `the root of "${table}"`);
    return root;
  }
}

/** Packs records into batches that are checked against the checksums of the records. */
class Collector implements RecordVisitor {
  readonly #file: string;
  readonly #bucket: Bucket;
  readonly #builder: CheckedBuilder;
  readonly #largeValues: LargeValues | undefined;
  #full: PackedRecords[] = [];

  constructor(options: {
    readonly file: string;
    readonly bucket: Bucket;
    readonly memory: BatchMemory;
    readonly windowBytes: number;
    /** Set for a bucket whose large values are in a separate table. */
    readonly largeValues: LargeValues | undefined;
  }) {
    this.#file = options.file;
    this.#bucket = options.bucket;
    this.#largeValues = options.largeValues;
    this.#builder = new CheckedBuilder({ ...options, inOrder: true });
  }

  get window(): Buffer {
    return this.#builder.window;
  }

  get isFull(): boolean {
    return this.#full.length >= SCAN_WAITING_BATCHES;
  }

  record(bytes: Buffer, keyStart: number, valueStart: number, storedEnd: number): void {
    const valueEnd = storedEnd - CHECKSUM_BYTES;
    if (valueEnd < valueStart) {
      throw corruptRecord(this.#file, this.#bucket, bytes.subarray(keyStart, valueStart));
    }
    this.#builder.addJoined(bytes, keyStart, valueStart, valueEnd);
    if (this.#builder.full) this.finish();
  }

  reference(key: KeyPlace, valueId: number): void {
    const { bytes, keyStart, valueStart } = key;
    const record = this.#largeValues?.read(valueId, key);
    if (record === undefined) {
      throw corruptRecord(this.#file, this.#bucket, bytes.subarray(keyStart, valueStart));
    }
    this.record(record, 0, valueStart - keyStart, record.length);
  }

  check(cell: StoredCell): void {
    const { bytes, keyStart, valueStart, storedEnd, valueId } = cell;
    const key = bytes.subarray(keyStart, valueStart);
    const record =
      valueId === 0 ? bytes.subarray(keyStart, storedEnd) : this.#largeValues?.read(valueId, cell);
    if (record === undefined) throw corruptRecord(this.#file, this.#bucket, key);
    unseal({ file: this.#file, bucket: this.#bucket, key, stored: record.subarray(key.length) });
  }

  /** Removes and returns the batches that are complete. */
  takeFull(): readonly PackedRecords[] {
    if (this.#full.length === 0) return NONE;
    const full = this.#full;
    this.#full = [];
    return full;
  }

  /** Completes the current batch, even if it isn't full. */
  finish(): void {
    if (!this.#builder.empty) this.#full.push(this.#builder.take());
  }
}

const NONE: readonly PackedRecords[] = [];
