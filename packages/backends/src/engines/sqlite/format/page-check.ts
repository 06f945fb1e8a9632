import type { PageFile } from "./page-file.ts";
import {
  BRANCH,
  BRANCH_HEADER_BYTES,
  CELL_COUNT_AT,
  CELLS_START_AT,
  CHILD_BYTES,
  FRAGMENTS_AT,
  FREE_BLOCK_AT,
  FREE_BLOCK_BYTES_MIN,
  LEAF_HEADER_BYTES,
  type LocalSizes,
  OVERFLOW_HEADER_BYTES,
  readUint16,
} from "./page-format.ts";
import { readVarint, varintBytes } from "./varint.ts";

/**
 * Checks that a page is fully accounted for: from the start of its cells on, each byte belongs to a
 * cell, a free block or the fragments. That detects a wrong cell count, which hides intact records.
 *
 * The digest can't replace this check. A store of Kvorum 0.2.0 has none at its first start, and
 * would get one that accepts the loss.
 */
export class PageCheck {
  readonly #pages: PageFile;
  readonly #sizes: LocalSizes;

  constructor(pages: PageFile, sizes: LocalSizes) {
    this.#pages = pages;
    this.#sizes = sizes;
  }

  /**
   * Checks the page at offset `at` of `bytes`, and returns its number of cells.
   * @throws BackendError "CORRUPT" naming the page, also if it is not of this `kind`
   */
  count(
    bytes: Buffer,
    at: number,
    { kind, number }: { readonly kind: number; readonly number: number },
  ): number {
    const { usableBytes } = this.#sizes;
    const headerBytes = kind === BRANCH ? BRANCH_HEADER_BYTES : LEAF_HEADER_BYTES;
    const payloadAt = kind === BRANCH ? CHILD_BYTES : 0;
    const count = readUint16(bytes, at + CELL_COUNT_AT);
    // 65,536 does not fit, and is written as 0.
    const cellsStart = readUint16(bytes, at + CELLS_START_AT) || 65_536;
    const isPage =
      bytes[at] === kind && headerBytes + 2 * count <= cellsStart && cellsStart <= usableBytes;
    if (!isPage) throw this.#pages.corrupt(number, "a page");
    let used = bytes[at + FRAGMENTS_AT]! + this.#freeBytes(bytes, at, cellsStart);
    for (let i = 0; i < count; i++) {
      const cell = readUint16(bytes, at + headerBytes + 2 * i);
      if (cell < cellsStart || cell + payloadAt >= usableBytes) used = Number.NaN;
      const payloadBytes = readVarint(bytes, at + cell + payloadAt);
      const localBytes = this.#sizes.of(payloadBytes);
      used += payloadAt + varintBytes(payloadBytes) + localBytes;
      if (localBytes < payloadBytes) used += OVERFLOW_HEADER_BYTES;
    }
    if (used !== usableBytes - cellsStart) throw this.#pages.corrupt(number, "the cells of a page");
    return count;
  }

  /** The total size of the free blocks; NaN unless they are in ascending order. */
  #freeBytes(bytes: Buffer, at: number, cellsStart: number): number {
    let free = 0;
    let lowest = cellsStart;
    for (let block = readUint16(bytes, at + FREE_BLOCK_AT); block !== 0;) {
      if (block < lowest || block + FREE_BLOCK_BYTES_MIN > this.#sizes.usableBytes)
        return Number.NaN;
      const blockBytes = readUint16(bytes, at + block + 2);
      free += blockBytes;
      lowest = block + Math.max(blockBytes, FREE_BLOCK_BYTES_MIN);
      block = readUint16(bytes, at + block);
    }
    return free;
  }
}
