import { pagesFrom } from "../../../shared/prefetch/read-ahead.ts";
import { SQLITE_CHAIN_PAGES_AHEAD } from "../limits.ts";
import type { PageFile } from "./page-file.ts";
import {
  CELL_COUNT_AT,
  LEAF_HEADER_BYTES,
  type LocalSizes,
  readUint16,
  readUint32,
  VALUES_LEAF,
} from "./page-format.ts";
import { ID_DIGITS_MAX, readVarint, varintBytes } from "./varint.ts";

/** The overflow pages of one value that remain to be prefetched. */
interface Chain {
  readonly first: number;
  readonly count: number;
  /**
   * The chain's previous page came directly before this one, so the next ones may be contiguous
   * too.
   */
  readonly isRow?: boolean;
}

/**
 * Prefetches the leaves of large values, then their overflow pages. Each overflow page points to
 * the next, so all first ones are requested at once, then all second ones, and so on.
 *
 * These are only hints: the pages are unverified, and may hold any bytes.
 */
export function fetchValues(pages: PageFile, sizes: LocalSizes, leaves: readonly number[]): void {
  const page = Buffer.allocUnsafe(pages.pageBytes);
  const read = (number: number): Buffer => {
    pages.read(page, number, 1);
    return page;
  };
  let chains = pages.fetch(leaves).flatMap((leaf) => chainsOf(read(leaf), sizes));
  for (let step = 0; step < SQLITE_CHAIN_PAGES_AHEAD && chains.length > 0; step++) {
    const there = new Set(pages.fetch(chains.flatMap(likelyPages)));
    chains = chains
      .filter(({ first, count }) => count > 1 && there.has(first))
      .map(({ first, count }) => {
        const next = readUint32(read(first), 0);
        return { first: next, count: count - 1, isRow: next === first + 1 };
      });
  }
}

function likelyPages({ first, count, isRow }: Chain): number[] {
  return pagesFrom(first, isRow ? Math.min(count, ROW_PAGES) : 1);
}

function chainsOf(leaf: Buffer, sizes: LocalSizes): Chain[] {
  const chains: Chain[] = [];
  const cells = leaf[0] === VALUES_LEAF ? Math.min(CELLS_MAX, readUint16(leaf, CELL_COUNT_AT)) : 0;
  for (let i = 0; i < cells; i++) {
    const cell = readUint16(leaf, LEAF_HEADER_BYTES + 2 * i);
    const payloadBytes = readVarint(leaf, cell);
    const idAt = cell + varintBytes(payloadBytes);
    const start = idAt + varintBytes(readVarint(leaf, idAt, ID_DIGITS_MAX));
    const localBytes = sizes.of(payloadBytes);
    const count = Math.ceil((payloadBytes - localBytes) / sizes.overflowBytes);
    if (count > 0) chains.push({ first: readUint32(leaf, start + localBytes), count });
  }
  return chains;
}

/** How many pages of a chain are requested at once when it seems contiguous. */
const ROW_PAGES = 8;
/** The most cells in a 4 KiB leaf: a large value takes at least an eighth of the page. */
const CELLS_MAX = 8;
