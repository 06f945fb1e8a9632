import type { PageAt } from "./page-file.js";
import { HEADER_BYTES, KIND } from "./page-format.js";

/** What a parent says of a branch or a leaf. */
export interface ExpectedPage {
  readonly number: number;
  readonly kind: number;
  readonly pageBytes: number;
  /** The latest one that may have written it. */
  readonly transaction: bigint;
}

/**
 * The number of a page's nodes; undefined if its header is corrupt.
 *
 *     header = number (8) | transaction (8) | pad (2) | flags (2) | lower (2) | upper (2)
 *     page = header | offsets of nodes (2 each), up to lower | free | nodes, from upper on
 */
export function nodeCount({ bytes, at }: PageAt, expected: ExpectedPage): number | undefined {
  const lower = bytes.readUInt16LE(at + 20);
  const upper = bytes.readUInt16LE(at + 22);
  const isWhole =
    bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32 === expected.number &&
    (bytes.readUInt16LE(at + 18) & KIND) === expected.kind &&
    !isLaterThan({ bytes, at }, expected.transaction) &&
    lower % 2 === 0 &&
    lower > 0 &&
    lower <= upper &&
    upper <= expected.pageBytes - HEADER_BYTES;
  return isWhole ? lower / 2 : undefined;
}

/**
 * The total size that a page's nodes must have, each `padded`. Only this detects a count that is
 * too low, which would hide intact records. Source: mdb_node_del, which leaves no gap.
 */
export function nodeBytesOf({ bytes, at }: PageAt, pageBytes: number): number {
  return pageBytes - HEADER_BYTES - bytes.readUInt16LE(at + 22);
}

export function padded(nodeBytes: number): number {
  return nodeBytes + (nodeBytes & 1);
}

/**
 * Whether the page claims to be newer than the store. LMDB would take it for one that it has copied
 * already, write to its read-only map, and crash. Source: IS_WRITABLE in mdb.c.
 */
export function isLaterThan({ bytes, at }: PageAt, transaction: bigint): boolean {
  return bytes.readBigUInt64LE(at + 8) > transaction;
}
