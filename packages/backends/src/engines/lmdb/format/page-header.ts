import type { PageAt } from "./page-file.ts";
import { HEADER_BYTES, KIND } from "./page-format.ts";

/** What the header of a branch or leaf page must say, given the reference that led to it. */
export interface ExpectedPage {
  readonly number: number;
  readonly kind: number;
  readonly pageBytes: number;
  /** The newest transaction that may have written the page. */
  readonly transaction: bigint;
}

/**
 * Checks a page's header, and returns the number of its nodes; undefined if the header is corrupt.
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
 * The number of bytes that the page's header assigns to nodes. The `padded` sizes of the nodes must
 * add up to it. Only this check detects a node count that is too low, which would hide intact
 * records.
 * Source: mdb_node_del, which leaves no gap between nodes.
 */
export function nodeBytesOf({ bytes, at }: PageAt, pageBytes: number): number {
  return pageBytes - HEADER_BYTES - bytes.readUInt16LE(at + 22);
}

/** Rounds a node's size up to an even number, as LMDB does. */
export function padded(nodeBytes: number): number {
  return nodeBytes + (nodeBytes & 1);
}

/**
 * Whether the page claims to be newer than the transaction. LMDB would assume that it has already
 * copied such a page, write to it in the read-only memory map, and crash.
 * Source: IS_WRITABLE in mdb.c.
 */
export function isLaterThan({ bytes, at }: PageAt, transaction: bigint): boolean {
  return bytes.readBigUInt64LE(at + 8) > transaction;
}
