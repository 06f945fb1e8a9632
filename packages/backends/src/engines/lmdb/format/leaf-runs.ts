import { readSync } from "node:fs";
import { READ_AHEAD_PAGES_MAX } from "../../../shared/limits.ts";
import { type HintedFile, pagesFrom, type ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import {
  LMDB_RUN_PAGES_MAX,
  LMDB_SCATTERED_RUN_PAGES,
  LMDB_VALUES_AHEAD_PAGES,
} from "../limits.ts";
import { BIG_DATA, HEADER_BYTES, NODE_BYTES } from "./page-format.ts";

export interface LeafFile extends HintedFile {
  /** Prefetches pages. Without it, each page that is not cached costs its own wait for the disk. */
  readonly readAhead?: ReadAhead | undefined;
}

interface Leaf {
  readonly number: number;
}

/**
 * Groups the leaves below a branch into runs. A run is contiguous in the file, so the caller can
 * read it with one call.
 *
 * LMDB writes each changed page to any free page. After a few compactions file order no longer
 * matches key order, and the OS's own read-ahead is useless. This function then prefetches the next
 * pages, if reads are going to the disk.
 * @param wanted "leaves" if the caller reads only the leaves, "values" if also their large values
 * @throws errors of reading the file; never for corruption, which the caller must detect
 */
export function* leafRuns<Of extends Leaf>(
  file: LeafFile,
  leaves: readonly Of[],
  wanted: "leaves" | "values",
): Generator<readonly Of[], void> {
  const runs = runsOf(leaves);
  const { readAhead } = file;
  const isScattered = leaves.length < runs.length * LMDB_SCATTERED_RUN_PAGES;
  if (!isScattered || !readAhead?.isReadingDisk()) return yield* runs;
  readAhead.advisePages(
    file,
    leaves.map(({ number }) => number),
  );
  if (wanted === "leaves") return yield* runs;
  const page = Buffer.allocUnsafe(file.pageBytes);
  let before: { readonly runs: readonly Of[][]; readonly lastPage: number } | undefined;
  for (let from = 0, to = 0; from < runs.length; from = to) {
    const pages: number[] = [];
    while (to < runs.length && pages.length < LMDB_VALUES_AHEAD_PAGES) {
      for (const leaf of runs[to++]!) if (readPage(file, leaf, page)) addLargeValues(page, pages);
    }
    // The kernel fetches this group's values while the caller processes the previous group. Reading
    // the previous group's last page first makes sure that its requests have left the disk's queue.
    if (before !== undefined) readPage(file, { number: before.lastPage }, page);
    readAhead.advisePages(file, pages);
    yield* before?.runs ?? [];
    before = { runs: runs.slice(from, to), lastPage: pages.at(-1) ?? 0 };
  }
  yield* before?.runs ?? [];
}

function runsOf<Of extends Leaf>(leaves: readonly Of[]): Of[][] {
  const runs: Of[][] = [];
  for (const leaf of leaves) {
    const run = runs.at(-1) ?? [];
    const follows = run.at(-1)?.number === leaf.number - 1 && run.length < LMDB_RUN_PAGES_MAX;
    if (follows) run.push(leaf);
    else runs.push([leaf]);
  }
  return runs;
}

/**
 * Reads a page into a buffer.
 * @returns false if the page does not lie within the file
 */
function readPage({ descriptor, pageBytes }: HintedFile, { number }: Leaf, into: Buffer): boolean {
  const position = number * pageBytes;
  if (!Number.isSafeInteger(position)) return false;
  return readSync(descriptor, into, 0, pageBytes, position) === pageBytes;
}

/**
 * Appends the numbers of the overflow pages that a leaf refers to. The leaf has not been verified
 * yet, so every offset is checked.
 */
function addLargeValues(leaf: Buffer, pages: number[]): void {
  const offsetsEnd = Math.min(HEADER_BYTES + leaf.readUInt16LE(20), leaf.length - 1);
  for (let at = HEADER_BYTES; at < offsetsEnd && pages.length < READ_AHEAD_PAGES_MAX; at += 2) {
    const node = HEADER_BYTES + leaf.readUInt16LE(at);
    if (node + NODE_BYTES > leaf.length || leaf.readUInt16LE(node + 4) !== BIG_DATA) continue;
    const keyEnd = node + NODE_BYTES + leaf.readUInt16LE(node + 6);
    if (keyEnd + 8 > leaf.length) continue;
    const count = Math.ceil((HEADER_BYTES + leaf.readUInt32LE(node)) / leaf.length);
    const pagesLeft = READ_AHEAD_PAGES_MAX - pages.length;
    pages.push(...pagesFrom(leaf.readUIntLE(keyEnd, 6), Math.min(count, pagesLeft)));
  }
}
