import type { PackedRecords } from "../../port/packed-formats.ts";
import type { Bucket } from "../../port/port.ts";
import { FRAME_FIRST_BYTE, plainLengthOf } from "../compression/compressed-value.ts";
import { loadZstd } from "../compression/load-zstd.ts";
import type { BatchMemory } from "../scan/batch-memory.ts";
import { PackedBuilder, type StoredParts } from "../scan/packed-batch.ts";
import { BatchChecksum } from "./batch-checksum.ts";
import { BUCKET_IDS } from "./bucket-id.ts";
import { CHECKSUM_BYTES, corruptRecord, readUint32, recordChecksum } from "./record-checksum.ts";

export interface CheckedBuilderOptions {
  /** The path to name in errors. */
  readonly file: string;
  readonly bucket: Bucket;
  readonly memory?: BatchMemory;
  /** See `PackedBuilder`. */
  readonly windowBytes?: number;
  /** The caller compares each key with the one before it. */
  readonly inOrder?: boolean;
}

/**
 * A `PackedBuilder` that verifies the stored checksums of every batch before handing it out.
 * Compressed values are decompressed as they are added, which throws as `unseal` does.
 */
export class CheckedBuilder {
  readonly #options: CheckedBuilderOptions;
  readonly #builder: PackedBuilder;
  readonly #sealed: PackedBuilder | undefined;
  readonly #checksum: BatchChecksum;

  constructor(options: CheckedBuilderOptions) {
    this.#options = options;
    this.#builder = new PackedBuilder(options);
    const memory = options.memory?.sealed;
    this.#sealed = memory && new PackedBuilder({ memory });
    this.#checksum = new BatchChecksum(BUCKET_IDS[options.bucket]);
  }

  get empty(): boolean {
    return this.#builder.empty;
  }

  /** See `PackedBuilder`. */
  get window(): Buffer {
    return this.#builder.window;
  }

  /** See `PackedBuilder`. */
  get full(): boolean {
    return this.#builder.full;
  }

  /** Adds a record whose key, value and checksum are contiguous in `source`. */
  addJoined(source: Uint8Array, keyStart: number, valueStart: number, valueEnd: number): void {
    const checksum = readUint32(source, valueEnd);
    if (source[valueStart] === FRAME_FIRST_BYTE || this.#sealed !== undefined) {
      const key = source.subarray(keyStart, valueStart);
      this.addParts(key, source.subarray(valueStart, valueEnd), checksum);
      return;
    }
    this.#builder.addJoined(source, keyStart, valueStart, valueEnd);
    this.#checksum.expect(valueEnd - keyStart, checksum);
  }

  /** Adds a record whose parts are separate. */
  addParts(key: Uint8Array, stored: Uint8Array, checksum: number): void {
    const sealed = this.#sealed?.addUnwritten(key, stored.length + CHECKSUM_BYTES);
    sealed?.set(stored);
    sealed?.writeUInt32LE(checksum, stored.length);
    let length = plainLengthOf(stored);
    if (length === undefined || recordChecksum(this.#options.bucket, key, stored) === checksum) {
      length = stored.length;
      this.#builder.addParts(key, stored);
    } else {
      const value = this.#builder.addUnwritten(key, length);
      if (!loadZstd().decompress({ frame: stored, value })) throw this.#corruptionError(key);
    }
    this.#checksum.expect(key.length + length, checksum);
  }

  /**
   * Adds a record stored with a one-byte key prefix, and its checksum after the value.
   * @throws BackendError "CORRUPT"
   */
  addStored(record: StoredParts): void {
    const { key, keyLength, values, valueStart, valueEnd } = record;
    const end = valueEnd - CHECKSUM_BYTES;
    if (end < valueStart) throw this.#corruptionError(key.subarray(1, keyLength));
    const checksum = readUint32(values, end);
    if (values[valueStart] === FRAME_FIRST_BYTE || this.#sealed !== undefined) {
      this.addParts(key.subarray(1, keyLength), values.subarray(valueStart, end), checksum);
      return;
    }
    this.#builder.addStored(record, CHECKSUM_BYTES);
    this.#checksum.expect(keyLength - 1 + end - valueStart, checksum);
  }

  /**
   * Returns the records so far in their own buffer, and resets the builder.
   * @throws BackendError "CORRUPT"
   */
  take(): PackedRecords {
    const { inOrder } = this.#options;
    const records = { ...this.#builder.take(), inOrder, sealed: this.#sealed?.take() };
    const index = this.#checksum.findCorrupt(records);
    if (index === undefined) return records;
    const { bytes, bounds } = records;
    throw this.#corruptionError(bytes.subarray(bounds[3 * index], bounds[3 * index + 1]));
  }

  #corruptionError(key: Uint8Array): Error {
    return corruptRecord(this.#options.file, this.#options.bucket, key);
  }
}
