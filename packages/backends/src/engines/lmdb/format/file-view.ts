import { closeSync, openSync } from "node:fs";
import { asBuffer, compareBytes } from "@kvorum/base";
import type { PackedRecords } from "../../../port/packed-formats.ts";
import type { Bucket, ScanRange } from "../../../port/port.ts";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { CheckedBuilder } from "../../../shared/checksum/checked-builder.ts";
import {
  CHECKSUM_BYTES,
  corruptRecord,
  RunChecksum,
} from "../../../shared/checksum/record-checksum.ts";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import { SCAN_WAITING_BATCHES } from "../../../shared/limits.ts";
import type { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import type { BatchMemory } from "../../../shared/scan/batch-memory.ts";
import type { ServedView } from "../../../shared/scan/serve-scans.ts";
import {
  aboveHead,
  firstFrom,
  HEAD_BYTES,
  headOf,
  isLongKey,
  splitLong,
  storedKey,
} from "../key-codec.ts";
import type { Tree } from "./page-format.ts";
import { leavesBytes, TreeScan } from "./tree-scan.ts";
import { readTables, verifyRange } from "./verify.ts";

export interface ViewParameters {
  readonly file: string;
  /** Whether all tables of the file have passed the tree walk of verify.ts. */
  readonly isVerified: boolean;
}

/**
 * A view that reads the data file directly, in the scanning thread. It shows the trees that were
 * newest when it was created. The store opens a read transaction first and keeps it open, so LMDB
 * reuses none of their pages.
 */
export class FileView implements ServedView {
  readonly #file: string;
  readonly #descriptor: number;
  readonly #pageBytes: number;
  readonly #transaction: bigint;
  readonly #trees: ReadonlyMap<string, Tree>;
  readonly #isVerified: boolean;
  readonly #readAhead: ReadAhead | undefined;

  constructor({ file, isVerified }: ViewParameters, readAhead?: ReadAhead) {
    this.#readAhead = readAhead;
    this.#isVerified = isVerified;
    this.#file = file;
    this.#descriptor = openSync(file, "r");
    try {
      const { meta, tables } = readTables(file, this.#descriptor);
      this.#pageBytes = meta.pageBytes;
      this.#transaction = meta.transaction;
      this.#trees = new Map(tables.map(({ name, tree }) => [name, tree]));
    } catch (error) {
      closeSync(this.#descriptor);
      throw error;
    }
  }

  *scan(bucket: Bucket, range: ScanRange, memory: BatchMemory): Generator<PackedRecords, void> {
    const tree = this.#trees.get(bucket);
    const stored = storedRange(range);
    if (tree === undefined) throw corruptPage(this.#file, 0, `no table "${bucket}"`);
    if (stored === undefined) return;
    const collector = new Collector({
      file: this.#file,
      bucket,
      range,
      memory,
      windowBytes: leavesBytes(this.#pageBytes),
    });
    const options = {
      path: this.#file,
      descriptor: this.#descriptor,
      pageBytes: this.#pageBytes,
      transaction: this.#transaction,
      readAhead: this.#readAhead,
    };
    // A scan from a key to the end verifies its own range. All other scans have waited until the
    // whole table was verified; see `Verification`.
    const isTail = range.start !== undefined && range.end === undefined;
    if (isTail && !this.#isVerified) verifyRange(options, tree, stored);
    for (const _ of new TreeScan(options, tree, stored, collector).run()) {
      yield* collector.ready();
    }
    collector.finish();
    yield* collector.ready();
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

/**
 * Translates a range of keys into the range of stored keys that covers it. The two differ for long
 * keys, which are stored as a prefix and a hash. Returns undefined if the range is empty.
 */
export function storedRange({
  start,
  end,
}: ScanRange):
  | { readonly start: Buffer | undefined; readonly end: Buffer | undefined }
  | undefined {
  const from = start === undefined || start.length === 0 ? undefined : firstFrom(start);
  const to = end === undefined ? undefined : isLongKey(end) ? aboveHead(end) : storedKey(end);
  if (to !== undefined && (to.length === 0 || (from && compareBytes(from, to) >= 0))) return;
  return { start: from, end: to };
}

interface FullPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Packs the scanned records into batches, and has each record's checksum verified. */
class Collector {
  readonly #file: string;
  readonly #bucket: Bucket;
  readonly #range: ScanRange;
  readonly #checksum: RunChecksum;
  readonly #builder: CheckedBuilder;
  #full: PackedRecords[] = [];
  /**
   * Long keys with the same prefix. LMDB orders them by their hashes, so they are collected here
   * and sorted before they join a batch.
   */
  #group: FullPair[] = [];

  constructor(options: {
    readonly file: string;
    readonly bucket: Bucket;
    readonly range: ScanRange;
    readonly memory: BatchMemory;
    readonly windowBytes: number;
  }) {
    const { file, bucket, range } = options;
    this.#file = file;
    this.#bucket = bucket;
    this.#range = range;
    this.#builder = new CheckedBuilder({ ...options, inOrder: true });
    this.#checksum = new RunChecksum(BUCKET_IDS[bucket]);
  }

  get window(): Buffer {
    return this.#builder.window;
  }

  get isFull(): boolean {
    return this.#full.length >= SCAN_WAITING_BATCHES;
  }

  inline(bytes: Buffer, keyStart: number, valueStart: number, storedEnd: number): void {
    if (valueStart - keyStart > HEAD_BYTES) {
      const stored = Buffer.from(bytes.subarray(valueStart, storedEnd));
      this.#long(Buffer.from(bytes.subarray(keyStart, valueStart)), stored);
      return;
    }
    if (this.#group.length > 0) this.#drain();
    const valueEnd = storedEnd - CHECKSUM_BYTES;
    if (valueEnd < valueStart) throw this.#corrupt(bytes.subarray(keyStart, valueStart));
    this.#builder.addJoined(bytes, keyStart, valueStart, valueEnd);
    this.#flush();
  }

  large(key: Buffer, stored: Buffer): void {
    if (key.length > HEAD_BYTES) {
      this.#long(Buffer.from(key), Buffer.from(stored));
      return;
    }
    if (this.#group.length > 0) this.#drain();
    const end = stored.length - CHECKSUM_BYTES;
    if (end < 0) throw this.#corrupt(key);
    this.#builder.addParts(key, stored.subarray(0, end), stored.readUInt32LE(end));
    this.#flush();
  }

  /** Removes and returns the batches that are full. */
  ready(): readonly PackedRecords[] {
    if (this.#full.length === 0) return NONE;
    const full = this.#full;
    this.#full = [];
    return full;
  }

  finish(): void {
    this.#drain();
    if (!this.#builder.empty) this.#full.push(this.#builder.take());
  }

  /**
   * Adds a record with a long key. Its full key is stored in the value, and the checksum covers
   * that key, so the key is extracted first.
   */
  #long(stored: Buffer, value: Buffer): void {
    const key = splitLong(value)?.key ?? stored;
    const pair = splitLong(this.#unseal(key, value));
    // The scan has checked the order of the stored prefixes, so the full key must have that prefix.
    const head = stored.subarray(0, HEAD_BYTES);
    if (pair === undefined || compareBytes(headOf(pair.key), head) !== 0) throw this.#corrupt(key);
    const [first] = this.#group;
    if (first !== undefined && compareBytes(headOf(first.key), headOf(pair.key)) !== 0) {
      this.#drain();
    }
    this.#group.push(pair);
  }

  #drain(): void {
    const group = this.#group;
    this.#group = [];
    group.sort((left, right) => compareBytes(left.key, right.key));
    const { start, end } = this.#range;
    for (const { key, value } of group) {
      if (start !== undefined && compareBytes(key, start) < 0) continue;
      if (end !== undefined && compareBytes(key, end) >= 0) continue;
      this.#add(key, value);
    }
  }

  #add(key: Uint8Array, value: Uint8Array): void {
    this.#builder.addParts(key, value, this.#checksum.ofParts(key, value));
    this.#flush();
  }

  #flush(): void {
    if (this.#builder.full) this.#full.push(this.#builder.take());
  }

  #unseal(key: Uint8Array, stored: Buffer): Buffer {
    const end = stored.length - CHECKSUM_BYTES;
    if (end >= 0) {
      const value = stored.subarray(0, end);
      if (this.#checksum.ofParts(key, value) === stored.readUInt32LE(end)) return value;
    }
    throw this.#corrupt(key);
  }

  #corrupt(key: Uint8Array): Error {
    return corruptRecord(this.#file, this.#bucket, asBuffer(key));
  }
}

const NONE: readonly PackedRecords[] = [];
