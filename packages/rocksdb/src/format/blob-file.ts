import zlib from "node:zlib";
import { BUCKETS } from "@kvorum/backends/define";
import type { FileWindow } from "./file-window.ts";

/**
 * A file of large values. Numbers are little-endian, checksums are masked CRC-32C. Source:
 * db/blob/blob_log_format.h in RocksDB.
 *
 *     file   = header | record ... | footer
 *     header = magic (4) | version (4) | column family (4) | flags (1) | compression (1)
 *              | times (16)
 *     record = key length (8) | value length (8) | time (8) | checksum of these (4)
 *              | checksum of the rest (4) | key | value
 *     footer = magic (4) | count of records (8) | times (16) | checksum of these (4)
 */
export const HEADER_BYTES = 30;
const RECORD_HEADER_BYTES = 32;
const FOOTER_BYTES = 32;
const MAGIC = 0x00248f37;
const VERSION = 1;

/**
 * The column family of bucket "key". RocksDB numbers them in order of creation, after its default
 * one.
 */
export const FAMILY_OF_REVISIONS = BUCKETS.indexOf("key") + 1;

/**
 * The expected fields of a blob file's header, as RocksDB numbers them. The header has no checksum.
 */
export interface BlobHeader {
  readonly family: number;
  readonly compression: number;
}

/**
 * Whether every byte of the file is as RocksDB wrote it. Nothing is decompressed.
 * @throws errors of the file
 */
export async function isWholeBlobFile(file: FileWindow, header: BlobHeader): Promise<boolean> {
  if (!(await file.read(0, HEADER_BYTES))?.equals(encodeHeader(header))) return false;
  const footerAt = file.sizeBytes - FOOTER_BYTES;
  let position = HEADER_BYTES;
  let count = 0;
  for (; position < footerAt; count++) {
    const head = await file.read(position, RECORD_HEADER_BYTES);
    if (head === undefined || checksumOf(head.subarray(0, 24)) !== head.readUInt32LE(24)) {
      return false;
    }
    const restBytes = Number(head.readBigUInt64LE(0) + head.readBigUInt64LE(8));
    const expected = head.readUInt32LE(28);
    const rest = await file.read(position + RECORD_HEADER_BYTES, restBytes);
    if (rest === undefined || checksumOf(rest) !== expected) return false;
    position += RECORD_HEADER_BYTES + restBytes;
  }
  const footer = await file.read(position, FOOTER_BYTES);
  return (
    footer !== undefined &&
    checksumOf(footer.subarray(0, 28)) === footer.readUInt32LE(28) &&
    footer.readBigUInt64LE(4) === BigInt(count)
  );
}

/** The column family of a file that begins with these bytes; undefined if they are too few. */
export function familyOf(head: Buffer): number | undefined {
  return head.length < HEADER_BYTES ? undefined : head.readUInt32LE(8);
}

/** Consecutive records; the keys are copies. */
export interface BlobRecords {
  readonly firstKey: Buffer;
  readonly lastKey: Buffer;
  /**
   * The records' total size. It includes the whole last value, which may end beyond the bytes read.
   */
  readonly sizeBytes: number;
}

/**
 * Parses, without verifying them, the records whose keys lie within `piece`. Undefined if there is
 * none.
 * @param piece bytes that begin with a record
 */
export function recordsIn(piece: Buffer): BlobRecords | undefined {
  const keyAt = (at: number) => {
    const start = at + RECORD_HEADER_BYTES;
    return Buffer.from(piece.subarray(start, start + piece.readUInt32LE(at)));
  };
  let last: number | undefined;
  let position = 0;
  while (position + RECORD_HEADER_BYTES <= piece.length) {
    // The loop also stops at the footer, whose magic number reads as a key length of 2 MB.
    const keyEnd = position + RECORD_HEADER_BYTES + piece.readUInt32LE(position);
    if (keyEnd > piece.length) break;
    last = position;
    position = keyEnd + piece.readUInt32LE(position + 8);
  }
  if (last === undefined) return undefined;
  return { firstKey: keyAt(0), lastKey: keyAt(last), sizeBytes: position };
}

function encodeHeader({ family, compression }: BlobHeader): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(MAGIC, 0);
  header.writeUInt32LE(VERSION, 4);
  header.writeUInt32LE(family, 8);
  header.writeUInt8(compression, 13);
  return header;
}

// Node 26.15 has it, but @types/node 26.6 lacks it.
declare module "node:zlib" {
  function crc32c(data: Uint8Array, value?: number): number;
}

/** The masked CRC-32C of `bytes`. Source: Mask in util/crc32c.h. */
function checksumOf(bytes: Buffer): number {
  const crc = zlib.crc32c(bytes);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
