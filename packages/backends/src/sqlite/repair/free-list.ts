/**
 * SQLite's list of free pages, which is kept in some of those pages.
 *
 *     first page = ... | at 32: first trunk (4) | free pages, trunks included (4) | ...
 *     trunk = next trunk, or 0 (4) | leaves (4) | a free page (4) for each leaf
 *
 * `incremental_vacuum` searches the list from its start once for each page that it truncates from
 * the file: for that page if it is free, else for one within the file's final size. That takes time
 * quadratic in the free space, unless the list is in the order of these searches. Source:
 * incrVacuumStep and allocateBtreePage in SQLite.
 */
import { assert } from "@kvorum/base";
import type { PageFile } from "../format/page-file.js";
import {
  FIRST_MAP,
  LAST_ROOT_AT,
  lockPageOf,
  mapPeriodOf,
  readUint32,
} from "../format/page-format.js";
import type { ChangedPage } from "./journal-writer.js";

const FIRST_TRUNK_AT = 32;
const FREE_COUNT_AT = 36;
const LEAF_COUNT_AT = 4;
const LEAVES_AT = 8;
const NUMBER_BYTES = 4;
/** SQLite leaves these unused at the end of a trunk, for the sake of its old versions. */
const SPARE_LEAVES = 6;

/**
 * The pages to write so that the list has the same free pages in the order of a vacuum's searches.
 * @throws BackendError "CORRUPT", before the first page
 */
export function* sortedFreeList(file: PageFile): Generator<ChangedPage, void, void> {
  const first = Buffer.alloc(file.pageBytes);
  file.read(first, 1, 1);
  // Made by another program, without `auto_vacuum`: it has no pointer maps, and never shrinks.
  if (readUint32(first, LAST_ROOT_AT) === 0) return;
  const order = searchOrder(file, readFreeList(file, first), readUint32(first, FREE_COUNT_AT));
  const groupPages = 1 + leavesMax(file) - SPARE_LEAVES;
  // Of each group the trunk is needed last. SQLite fills a gap among the leaves with the last one,
  // so leaves in reverse order keep most neighbouring pages of a value side by side.
  const trunkFrom = (start: number): number =>
    start < order.length ? order[Math.min(start + groupPages, order.length) - 1]! : 0;
  for (let start = 0; start < order.length; start += groupPages) {
    const leaves = order.subarray(start, start + groupPages).slice(0, -1);
    const bytes = Buffer.alloc(file.pageBytes);
    let at = bytes.writeUInt32BE(trunkFrom(start + groupPages));
    at = bytes.writeUInt32BE(leaves.length, at);
    for (const leaf of leaves.reverse()) at = bytes.writeUInt32BE(leaf, at);
    yield { page: trunkFrom(start), bytes };
  }
  first.writeUInt32BE(trunkFrom(0), FIRST_TRUNK_AT);
  yield { page: 1, bytes: first };
}

/** @returns by page number, 1 for each free page */
function readFreeList(file: PageFile, first: Buffer): Uint8Array {
  const isFree = new Uint8Array(file.pageCount + 1);
  const isFixed = fixedPages(file);
  let count = 0;
  const note = (page: number, namedBy: number): void => {
    if (isFree[page] !== 0 || isFixed(page)) throw file.damaged(namedBy, `the free page ${page}`);
    isFree[page] = 1;
    count++;
  };
  const bytes = Buffer.alloc(file.pageBytes);
  let before = 1;
  for (let trunk = readUint32(first, FIRST_TRUNK_AT); trunk !== 0; trunk = readUint32(bytes, 0)) {
    note(trunk, before);
    file.read(bytes, trunk, 1);
    const leaves = readUint32(bytes, LEAF_COUNT_AT);
    if (leaves > leavesMax(file)) throw file.damaged(trunk, "the number of free pages");
    for (let i = 0; i < leaves; i++) note(readUint32(bytes, LEAVES_AT + i * NUMBER_BYTES), trunk);
    before = trunk;
  }
  if (count !== readUint32(first, FREE_COUNT_AT)) throw file.damaged(1, "the number of free pages");
  return isFree;
}

/**
 * For each page that a vacuum truncates, last first: the page itself if free, else its new page.
 */
function searchOrder(file: PageFile, isFree: Uint8Array, freeCount: number): Uint32Array {
  const isFixed = fixedPages(file);
  const order = new Uint32Array(freeCount);
  let page = file.pageCount;
  for (let i = 0; i < freeCount; page--) if (!isFixed(page)) order[i++] = page;
  for (let i = 0; i < freeCount; i++) {
    if (isFree[order[i]!] === 1) continue;
    page = isFree.lastIndexOf(1, page);
    assert(page > 0, "the pages that stay have room for those that move");
    order[i] = page--;
  }
  return order;
}

/** Tells the pages that are never free and never move. Source: ptrmapPageno. */
function fixedPages({ pageBytes, usableBytes }: PageFile): (page: number) => boolean {
  const [period, lock] = [mapPeriodOf(usableBytes), lockPageOf(pageBytes)];
  const isMap = (page: number): boolean => (page - FIRST_MAP) % period === 0;
  const displacedMap = isMap(lock) ? lock + 1 : 0;
  return (page) => page < FIRST_MAP || page === lock || page === displacedMap || isMap(page);
}

function leavesMax({ usableBytes }: PageFile): number {
  return Math.floor((usableBytes - LEAVES_AT) / NUMBER_BYTES);
}
