import type { CompressedOp } from "../../port/fast-paths.ts";
import type { PackedRecords } from "../../port/packed-formats.ts";
import type { Bucket } from "../../port/port.ts";
import { BUCKET_IDS } from "../checksum/bucket-id.ts";
import { CHECKSUM_BYTES, checksumOf, compressSealed } from "../checksum/record-checksum.ts";
import type { ValueEncoding } from "../compression/value-encoding.ts";

/**
 * The operations of one commit in one buffer, which is transferred to the worker without a copy:
 *
 *     bucket id (1) | kind (1) | key length (4, LE) | value length (4, LE)
 *     | key | value | space for the checksum (4), in a put
 *
 * The worker fills in the checksum, to save this thread the time. A compressed put has a frame
 * instead of its value, and already has its checksum.
 */
const HEADER_BYTES = 10;
const DELETE = 0;
const PUT = 1;
const COMPRESSED_PUT = 2;

/** The first `length` bytes of `memory`, which has its own ArrayBuffer. */
export interface PackedOps extends OpTotals {
  readonly memory: Buffer;
  readonly length: number;
}

export interface OpTotals {
  readonly count: number;
  readonly deletions: number;
  /** The total size of the keys and values. */
  readonly bytes: number;
}

/** The operations of one commit, as objects or packed. */
export type AnyOps = readonly CompressedOp[] | PackedOps;

export function packOps(ops: AnyOps): PackedOps {
  if ("memory" in ops) return ops;
  const totals = totalsOf(ops);
  const length = packedLength(totals);
  const memory = Buffer.allocUnsafeSlow(length);
  packOpsAt(ops, memory, 0);
  return { ...totals, memory, length };
}

export function totalsOf(ops: AnyOps): OpTotals {
  if ("memory" in ops) return ops;
  let bytes = 0;
  let deletions = 0;
  for (const op of ops) {
    bytes += op.key.length + valueBytesOf(op);
    if (op.value === undefined) deletions++;
  }
  return { count: ops.length, deletions, bytes };
}

function valueBytesOf({ value, compressed }: CompressedOp): number {
  return compressed === undefined ? (value?.length ?? 0) : compressed.length - CHECKSUM_BYTES;
}

export function packedLength({ count, deletions, bytes }: OpTotals): number {
  return bytes + count * HEADER_BYTES + (count - deletions) * CHECKSUM_BYTES;
}

/** Packs `ops` at `start`. `packed` must be large enough. */
export function packOpsAt(ops: readonly CompressedOp[], packed: Buffer, start: number): void {
  let at = start;
  for (const op of ops) {
    const { bucket, key, value, compressed } = op;
    const valueBytes = valueBytesOf(op);
    packed[at] = BUCKET_IDS[bucket];
    packed[at + 1] = value === undefined ? DELETE : compressed === undefined ? PUT : COMPRESSED_PUT;
    packed.writeUInt32LE(key.length, at + 2);
    packed.writeUInt32LE(valueBytes, at + 6);
    packed.set(key, at + HEADER_BYTES);
    at += HEADER_BYTES + key.length;
    if (value === undefined) continue;
    packed.set(compressed ?? value, at);
    at += valueBytes + CHECKSUM_BYTES;
  }
}

/** Like `packOpsAt`, for a put of each record. */
export function packRecordsAt(
  bucket: Bucket,
  { count, bytes, bounds }: PackedRecords,
  packed: Buffer,
  start: number,
): void {
  const { buffer, byteOffset } = bytes;
  const bucketId = BUCKET_IDS[bucket];
  for (let i = 0, at = start; i < count; i++) {
    const keyStart = bounds[3 * i]!;
    const valueStart = bounds[3 * i + 1]!;
    const end = bounds[3 * i + 2]!;
    packed[at] = bucketId;
    packed[at + 1] = PUT;
    packed.writeUInt32LE(valueStart - keyStart, at + 2);
    packed.writeUInt32LE(end - valueStart, at + 6);
    packed.set(new Uint8Array(buffer, byteOffset + keyStart, end - keyStart), at + HEADER_BYTES);
    at += HEADER_BYTES + end - keyStart + CHECKSUM_BYTES;
  }
}

/** The keys that are deleted in one bucket, as parts of the packed memory. */
export function deletedKeys(packed: Buffer, bucketId: number): Buffer[] {
  const keys: Buffer[] = [];
  for (let at = 0; at < packed.length;) {
    const isPut = packed[at + 1] !== DELETE;
    const keyEnd = at + HEADER_BYTES + packed.readUInt32LE(at + 2);
    if (!isPut && packed[at] === bucketId) keys.push(packed.subarray(at + HEADER_BYTES, keyEnd));
    at = isPut ? keyEnd + packed.readUInt32LE(at + 6) + CHECKSUM_BYTES : keyEnd;
  }
  return keys;
}

/** Receives operations; the buffers are parts of the packed memory. */
export interface OpVisitor {
  /** @param sealed the value with its checksum */
  put(bucketId: number, key: Buffer, sealed: Buffer): void;
  delete(bucketId: number, key: Buffer): void;
}

/** Calls `visitor` for each operation in order, having sealed its value in place. Call it once. */
export function unpackOps(packed: Buffer, values: ValueEncoding, visitor: OpVisitor): void {
  let at = 0;
  while (at < packed.length) {
    const bucketId = packed[at]!;
    const kind = packed[at + 1];
    const keyStart = at + HEADER_BYTES;
    const valueStart = keyStart + packed.readUInt32LE(at + 2);
    const valueEnd = valueStart + packed.readUInt32LE(at + 6);
    const key = packed.subarray(keyStart, valueStart);
    if (kind === PUT) {
      const value = packed.subarray(valueStart, valueEnd);
      at = packed.writeUInt32LE(checksumOf(bucketId, key, value), valueEnd);
      const sealed = packed.subarray(valueStart, at);
      visitor.put(
        bucketId,
        key,
        values === "zstd" ? compressSealed(bucketId, key, sealed) : sealed,
      );
    } else if (kind === COMPRESSED_PUT) {
      at = valueEnd + CHECKSUM_BYTES;
      visitor.put(bucketId, key, packed.subarray(valueStart, at));
    } else {
      visitor.delete(bucketId, key);
      at = valueEnd;
    }
  }
}
