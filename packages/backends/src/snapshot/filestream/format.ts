import { crc32c } from "@kvorum/base/checksum";
import type { FileOwner } from "../../port/packed-formats.ts";
import { corruptStream } from "../recordstream/format.ts";

/**
 * The wire format in which members with the same engine send a store's files: one file after
 * another, each in chunks ("pieces"), then an end mark. Numbers are little-endian.
 *
 * ```
 *  0  bytes of the payload (4)
 *  4  its position in the file (6)
 * 10  bytes of the whole file (6)
 * 16  whose file it is (1): 1 the engine's, 2 of the index's checkpoint; 0 in the end mark,
 *     3 in a wait mark, which only keeps the connection alive; members with `leveldb` send none
 * 17  bytes of the name (1)
 * 18  0 (2)
 * 20  CRC-32C (4) of the bytes before, the name and the payload
 * 24  name, payload
 * ```
 * Pieces are independent, so the engine's thread and the server can each produce their own.
 */
export interface PieceHeader {
  readonly payloadBytes: number;
  readonly position: number;
  readonly fileBytes: number;
  /** Undefined in the end mark. */
  readonly owner: FileOwner | "wait" | undefined;
  readonly nameBytes: number;
}

/** By their numbers. */
const OWNERS = [undefined, "engine", "checkpoint", "wait"] as const;

export const PIECE_HEADER_BYTES = 24;
const CHECKSUM_AT = 20;

/** Two pieces with their headers and names fit into a chunk. */
export const PAYLOAD_BYTES_MAX = (512 << 10) - 512;

/** A name within a directory, never a path. */
export const FILE_NAME = /^[\w-][\w.-]{0,254}$/;

/** @param piece already holds its name and payload, after the space for the header */
export function sealPiece(piece: Buffer, header: PieceHeader): void {
  piece.writeUInt32LE(header.payloadBytes, 0);
  piece.writeUIntLE(header.position, 4, 6);
  piece.writeUIntLE(header.fileBytes, 10, 6);
  piece[16] = OWNERS.indexOf(header.owner);
  piece[17] = header.nameBytes;
  piece.writeUInt16LE(0, 18);
  piece.writeUInt32LE(checksumOf(piece, piece.subarray(PIECE_HEADER_BYTES)), CHECKSUM_AT);
}

/** @throws BackendError "FORMAT" if the header is invalid */
export function readHeader(head: Buffer): PieceHeader {
  const payloadBytes = head.readUInt32LE(0);
  if (payloadBytes > PAYLOAD_BYTES_MAX || head[16]! >= OWNERS.length) {
    throw corruptStream(`no chunk of a file begins with (hex)${head.toString("hex")}`);
  }
  return {
    payloadBytes,
    position: head.readUIntLE(4, 6),
    fileBytes: head.readUIntLE(10, 6),
    owner: OWNERS[head[16]!],
    nameBytes: head[17]!,
  };
}

/** Whether the name and the payload in `rest` are what was sent with this header. */
export function isWhole(head: Buffer, rest: Buffer): boolean {
  return head.readUInt32LE(CHECKSUM_AT) === checksumOf(head, rest);
}

function checksumOf(head: Buffer, rest: Buffer): number {
  const ofHead = crc32c(head.subarray(0, CHECKSUM_AT));
  return rest.length === 0 ? ofHead : crc32c(rest, ofHead);
}
