import { asBuffer, REPAIR_MEMBER } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import { BackendError, type Bucket } from "../../port/port.ts";
import { compressedValue, plainLengthOf } from "../compression/compressed-value.ts";
import { loadZstd } from "../compression/load-zstd.ts";
import { BUCKET_IDS } from "./bucket-id.ts";

/**
 * Every persistent engine stores a value with four more bytes:
 *
 *     value (n bytes) | CRC-32C of bucket id, key and value (4 bytes, little-endian)
 *
 * So a read detects a corrupt record, or one under the wrong key or bucket, whatever the engine
 * itself checks (LMDB and SQLite check nothing, LevelDB only on compaction). A compressed frame may
 * replace the value: see `compression/compressed-value.ts`.
 */
export const CHECKSUM_BYTES = 4;

/** Below this length the loop over a table is faster than the call into native code. */
const NATIVE_BYTES_MIN = 48;

const TABLE = buildTable();

/** The unsigned CRC-32C over bucket id, key and value. */
export function recordChecksum(bucket: Bucket, key: Uint8Array, value: Uint8Array): number {
  return checksumOf(BUCKET_IDS[bucket], key, value);
}

/** As `recordChecksum`, by the number of the bucket. */
export function checksumOf(bucketId: number, key: Uint8Array, value: Uint8Array): number {
  const head = extend(extendByte(0, bucketId), key);
  return extend(head, value);
}

/** Checksums many records of one bucket. A contiguous key and value take one native call. */
export class RunChecksum {
  readonly #head: number;

  constructor(bucketId: number) {
    this.#head = extendByte(0, bucketId);
  }

  /** The checksum of the key and value at [start, end). */
  of(bytes: Buffer, start: number, end: number): number {
    return extend(this.#head, new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start));
  }

  ofParts(key: Uint8Array, value: Uint8Array): number {
    return extend(extend(this.#head, key), value);
  }
}

/** Writes value and checksum at `offset` of `target`, and returns the end offset. */
export function writeSealed(
  target: Buffer,
  offset: number,
  record: { readonly bucket: Bucket; readonly key: Uint8Array; readonly value: Uint8Array },
): number {
  const { bucket, key, value } = record;
  target.set(value, offset);
  return target.writeUInt32LE(recordChecksum(bucket, key, value), offset + value.length);
}

/**
 * Compresses a checksummed value in place, if it is a revision and shrinks enough.
 * @returns the prefix of `sealed` to store
 * @throws BackendError as `compressedValue`
 */
export function compressSealed(bucketId: number, key: Uint8Array, sealed: Buffer): Buffer {
  if (bucketId !== BUCKET_IDS.key) return sealed;
  const value = sealed.subarray(0, sealed.length - CHECKSUM_BYTES);
  const checksum = readUint32(sealed, value.length);
  const frame = compressedValue({ key, value });
  // Once in 2^32 the checksum also matches the frame, which a reader would mistake for the value.
  if (frame === undefined || checksumOf(bucketId, key, frame) === checksum) return sealed;
  sealed.set(frame);
  return sealed.subarray(0, sealed.writeUInt32LE(checksum, frame.length));
}

/** A record as it is stored, and the file to name if it is corrupt. */
export interface StoredRecord {
  readonly bucket: Bucket;
  readonly key: Uint8Array;
  /** Value and checksum. */
  readonly stored: Uint8Array;
  readonly file: string;
}

/**
 * The value of a stored record: the same memory without the checksum, unless it was compressed.
 * @throws BackendError "CORRUPT"; what `loadZstd` and `Zstd` throw
 */
export function unseal(record: StoredRecord): Uint8Array {
  return plainValue(record) ?? decompressed(record);
}

/**
 * Like `unseal`, but copies: for memory that the engine reuses. The checksum is taken of the copy,
 * since the original may be a mapped file. Small copies use Node's pool.
 */
export function unsealCopy(record: StoredRecord): Uint8Array {
  const { bucket, key, stored } = record;
  const length = stored.length - CHECKSUM_BYTES;
  if (length < 0) return decompressed(record);
  const copy = Buffer.allocUnsafe(length);
  // Unlike `set`, this needs no view of the value, which costs more than copying a short one.
  Buffer.prototype.copy.call(stored, copy, 0, 0, length);
  const isPlain = recordChecksum(bucket, key, copy) === readUint32(stored, length);
  return isPlain ? copy : decompressed(record);
}

/** Undefined if the checksum does not fit the stored bytes. */
function plainValue({ bucket, key, stored }: StoredRecord): Uint8Array | undefined {
  const length = stored.length - CHECKSUM_BYTES;
  if (length < 0) return undefined;
  const value = stored.subarray(0, length);
  return recordChecksum(bucket, key, value) === readUint32(stored, length) ? value : undefined;
}

function decompressed({ bucket, key, stored, file }: StoredRecord): Uint8Array {
  // No negative index: lmdb-js lends a longer buffer whose `length` it has overwritten.
  const frame = stored.subarray(0, Math.max(0, stored.length - CHECKSUM_BYTES));
  const length = plainLengthOf(frame);
  if (length !== undefined) {
    const value = Buffer.allocUnsafe(length);
    const isIntact =
      loadZstd().decompress({ frame, value }) &&
      recordChecksum(bucket, key, value) === readUint32(stored, frame.length);
    if (isIntact) return value;
  }
  throw corruptRecord(file, bucket, key);
}

export function corruptRecord(file: string, bucket: Bucket, key: Uint8Array): BackendError {
  const shown = asBuffer(key.subarray(0, 64)).toString("hex");
  return new BackendError(
    "CORRUPT",
    `${file}: the record ${shown} of bucket "${bucket}" is corrupt (wrong checksum)`,
    { remedy: REPAIR_MEMBER },
  );
}

/** Several times faster than `readUInt32LE` of a `Buffer`, which checks its argument. */
export function readUint32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  );
}

function extend(crc: number, bytes: Uint8Array): number {
  const length = bytes.length;
  if (length >= NATIVE_BYTES_MIN) return crc32c(bytes, crc);
  let state = ~crc;
  for (let i = 0; i < length; i++) state = TABLE[(state ^ bytes[i]!) & 0xff]! ^ (state >>> 8);
  return ~state >>> 0;
}

function extendByte(crc: number, byte: number): number {
  const state = ~crc;
  return ~(TABLE[(state ^ byte) & 0xff]! ^ (state >>> 8)) >>> 0;
}

function buildTable(): Int32Array {
  const table = new Int32Array(256);
  for (let i = 0; i < 256; i++) {
    let entry = i;
    for (let bit = 0; bit < 8; bit++) entry = (entry >>> 1) ^ (entry & 1 ? 0x82f63b78 : 0);
    table[i] = entry;
  }
  return table;
}
