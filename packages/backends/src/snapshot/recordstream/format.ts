import type { FastBatch } from "../../port/fast-paths.ts";
import { BackendError, type Bucket } from "../../port/port.ts";
import { BUCKET_IDS } from "../../shared/checksum/bucket-id.ts";
import { decoderWith } from "./codings.ts";

/**
 * The wire format in which members send a view's records: blocks of about a megabyte, each of one
 * bucket, then an end mark. Numbers are little-endian.
 *
 * ```
 *  0  bytes of the payload (4)
 *  4  bytes of the content (4): the payload, decompressed
 *  8  records (4)
 * 12  number of the bucket (1), 0 in the end mark
 * 13  coding of the payload (1): 0 the content itself, 1 Brotli, 2 zstd, 3 the content itself
 *     with revisions as they are stored: each value or its frame, then its checksum
 * 14  0 (2)
 * 16  CRC-32C (4) of the bytes before and the payload, continued from that of the block before
 * 20  payload
 *
 * content       = length of the key (4) and of the value (4) of each record | key and value of each
 * end mark      = records (8) and bytes (8) of the content of all blocks
 * ```
 * The checksums are chained from block to block, so the last one covers the whole stream. Coding 1
 * is only read, and coding 3 goes only to a receiver that has asked for it.
 */
export interface BlockHeader {
  readonly payloadBytes: number;
  readonly contentBytes: number;
  readonly records: number;
  readonly bucketId: number;
  readonly coding: number;
}

/** The records of one block, in the order of the sender's view. */
export interface RecordBlock extends FastBatch {
  readonly bucket: Bucket;
  /** For each value that came compressed, what `CompressedOp` takes. */
  readonly compressed?: readonly (Uint8Array | undefined)[];
}

/** The format's name, which the two ends of a transfer negotiate. */
export const RECORD_STREAM_FORM = "records-1";

export const BLOCK_HEADER_BYTES = 20;
/** The part of the header that the checksum is over. */
export const CHECKED_HEADER_BYTES = 16;
/** The table's part of one record. */
export const LENGTHS_BYTES = 8;
export const END_BYTES = 16;
export const END_MARK = 0;
export const CODING_NONE = 0;
export const CODING_SEALED = 3;

/** A block holds a batch, or a single larger record. Source: bbolt's largest value, halved. */
export const CONTENT_BYTES_MAX = 2 ** 30;

export function writeHeader(to: Buffer, at: number, header: BlockHeader): void {
  to.writeUInt32LE(header.payloadBytes, at);
  to.writeUInt32LE(header.contentBytes, at + 4);
  to.writeUInt32LE(header.records, at + 8);
  to[at + 12] = header.bucketId;
  to[at + 13] = header.coding;
  to.writeUInt16LE(0, at + 14);
}

/** @throws BackendError "FORMAT" if the header is invalid */
export function readHeader(bytes: Buffer): BlockHeader {
  const header = {
    payloadBytes: bytes.readUInt32LE(0),
    contentBytes: bytes.readUInt32LE(4),
    records: bytes.readUInt32LE(8),
    bucketId: bytes[12]!,
    coding: bytes[13]!,
  };
  const { payloadBytes, contentBytes, coding } = header;
  const hasRevisions = header.bucketId === BUCKET_IDS.key && header.records > 0;
  const isKnown =
    coding === CODING_SEALED
      ? hasRevisions
      : coding === CODING_NONE || decoderWith(coding) !== undefined;
  if (Math.max(payloadBytes, contentBytes) > CONTENT_BYTES_MAX || !isKnown) {
    throw corruptStream(`no block begins with (hex)${bytes.toString("hex")}`);
  }
  return header;
}

/** The number of records in a chunk that `writeBlocks` has made, which holds whole blocks. */
export function recordsIn(chunk: Buffer): number {
  let records = 0;
  for (let at = 0; at < chunk.length; at += BLOCK_HEADER_BYTES + chunk.readUInt32LE(at)) {
    records += chunk.readUInt32LE(at + 8);
  }
  return records;
}

export function corruptStream(what: string): BackendError {
  return new BackendError("FORMAT", `snapshot of a member: ${what}`);
}
