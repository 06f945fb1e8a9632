import type { ExpectedRecords, FastBatch, FastView, ScanRange } from "@kvorum/backends";
import { lossError, type MvccError } from "../error.js";
import type { Revision } from "../types.js";
import { BatchCursor } from "./batch-cursor.js";
import type { RecordSizes } from "./record-sizes.js";
import { encodeRevisionKey, revisionKeyMain, revisionKeySub } from "./revision-key.js";
import { verifiedView } from "./verified-view.js";

/**
 * A `verifiedView` whose scans of bucket "key" also fail if they leave out records that the store
 * has counted. That works for a part of the bucket, too, and names the revisions.
 *
 * Checksums cover only the records that an engine returns. If its own metadata is corrupt, it may
 * skip records, or show an older state in which every checksum is right.
 *
 * A record leaves `sizes` before it leaves the engine. So an intact view may have more records than
 * are counted, but never fewer.
 *
 * @param open gives a view of at least the revisions below `endMain`; by default, of all so far
 * @throws (while iterating) MvccError "LOST"; BackendError "CORRUPT" from a scanning thread
 */
export async function checkedView(
  sizes: RecordSizes,
  open: () => Promise<FastView>,
  endMain = sizes.lastPutMain + 1,
): Promise<FastView> {
  const view = await open();
  const { pages, blocks, files } = view;
  return verifiedView({
    scan: (bucket, range) =>
      bucket === "key" ? checkedScan({ view, sizes, endMain }, range) : view.scan(bucket, range),
    close: () => view.close(),
    ...(pages && {
      pages: (request) => pages.call(view, { ...request, expected: expected(sizes, endMain) }),
    }),
    ...(blocks && {
      blocks: (memory, coding) => blocks.call(view, memory, coding, expected(sizes, endMain)),
    }),
    ...(files && { files: files.bind(view) }),
  });
}

interface Checked {
  readonly view: FastView;
  readonly sizes: RecordSizes;
  readonly endMain: number;
}

/** Checks each batch before it is handed out, since a reader may stop there. */
async function* checkedScan(
  { view, sizes, endMain }: Checked,
  range: ScanRange = {},
): AsyncGenerator<FastBatch, void> {
  const all = { main: endMain, sub: 0 };
  const end = range.end === undefined ? all : earlier(revisionOf(range.end), all);
  let from = range.start === undefined ? { main: 0, sub: 0 } : revisionOf(range.start);
  const check = (to: Revision, found: number): void => {
    const lacking = sizes.countStored(from, to) - found;
    if (lacking > 0) throw lostRecords(lacking, { from, to });
    from = to;
  };
  for await (const batch of view.scan("key", range)) {
    const cursor = new BatchCursor(batch);
    cursor.moveTo(cursor.count - 1);
    const to = earlier({ main: cursor.main, sub: cursor.sub + 1 }, end);
    let before = 0;
    for (const main of partEnds(sizes, endMain)) {
      const below = countBelow(cursor, main);
      if (main > from.main) check(earlier({ main, sub: 0 }, to), below - before);
      before = below;
    }
    yield batch;
  }
  check(end, 0);
}

function countBelow(cursor: BatchCursor, endMain: number): number {
  let low = 0;
  for (let high = cursor.count; low < high; ) {
    const middle = (low + high) >>> 1;
    cursor.moveTo(middle);
    if (cursor.main < endMain) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Two parts are counted, so that old records awaiting deletion can't make up for lost new ones. */
function partEnds(sizes: RecordSizes, endMain: number): number[] {
  return [Math.min(sizes.lastRemovedMain + 1, endMain), endMain];
}

function expected(sizes: RecordSizes, endMain: number): ExpectedRecords[] {
  const ends = partEnds(sizes, endMain);
  return ends.map((main, i) => ({
    end: encodeRevisionKey(main, 0),
    countMin: sizes.countStored({ main: ends[i - 1] ?? 0, sub: 0 }, { main, sub: 0 }),
  }));
}

export function lostRecords(
  count: number,
  { from, to }: { readonly from: Revision; readonly to: Revision },
): MvccError {
  const revisions = `revisions ${from.main} to ${to.sub === 0 ? to.main - 1 : to.main}`;
  return lossError(`the engine has lost ${count} of the records of ${revisions} in bucket "key"`);
}

function revisionOf(key: Uint8Array): Revision {
  return { main: revisionKeyMain(key), sub: revisionKeySub(key) };
}

function earlier(a: Revision, b: Revision): Revision {
  return (a.main - b.main || a.sub - b.sub) < 0 ? a : b;
}
