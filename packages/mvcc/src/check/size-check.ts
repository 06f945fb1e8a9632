// The second of the store's two checks: the revisions that an engine returns against the record
// sizes that the store keeps in memory. Those matched the digest at the start, and have changed with
// it since. So this check works on any part of bucket "key", while the store is written to.
import type { ExpectedRecords, FastBatch, FastView, ScanRange } from "@kvorum/backends";
import { lossError } from "../error.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import type { RecordSizes } from "../record/record-sizes.ts";
import { encodeRevisionKey, revisionKeyMain, revisionKeySub } from "../record/revision-key.ts";
import type { Revision } from "../types.ts";
import { verifiedView } from "./digest-check.ts";

export interface CheckedViewOptions {
  /** The view has at least the revisions below this one. Default: all so far. */
  readonly endMain?: number;
  /** Gets the keys of a batch that the store doesn't count, before the batch is handed out. */
  readonly onUncounted?: ((keys: readonly Buffer[]) => Promise<void>) | undefined;
}

/**
 * A `verifiedView` whose scans of bucket "key" also fail if a record that the store has counted is
 * missing, or has another size. The error names the revisions. A scan thread only counts the records
 * of `pages` and `blocks`.
 *
 * Checksums cover only the records that an engine returns. If its own metadata is corrupt, it may
 * skip records, or show an older state in which every checksum is right.
 *
 * A record leaves `sizes` before it leaves the engine. So an intact view may have more records than
 * are counted, but never fewer.
 *
 * @throws (while iterating) MvccError "LOST"; BackendError "CORRUPT" from a scanning thread
 */
export async function checkedView(
  sizes: RecordSizes,
  open: () => Promise<FastView>,
  { endMain = sizes.lastPutMain + 1, onUncounted }: CheckedViewOptions = {},
): Promise<FastView> {
  const view = await open();
  const { pages, blocks, files } = view;
  const checked = { view, sizes, endMain, onUncounted };
  return verifiedView({
    scan: (bucket, range) =>
      bucket === "key" ? checkedScan(checked, range) : view.scan(bucket, range),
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

interface Checked extends CheckedViewOptions {
  readonly view: FastView;
  readonly sizes: RecordSizes;
  readonly endMain: number;
}

/** Checks each batch before it is handed out, since a reader may stop there. */
async function* checkedScan(
  checked: Checked,
  range: ScanRange = {},
): AsyncGenerator<FastBatch, void> {
  const { view, sizes, endMain, onUncounted } = checked;
  const all = { main: endMain, sub: 0 };
  const end = range.end === undefined ? all : earlier(revisionOf(range.end), all);
  let from = range.start === undefined ? { main: 0, sub: 0 } : revisionOf(range.start);
  const requireCount = (to: Revision, found: number): void => {
    const lacking = sizes.countStored(from, to) - found;
    if (lacking > 0) {
      const revisions = `revisions ${from.main} to ${to.sub === 0 ? to.main - 1 : to.main}`;
      throw lossError(
        `the engine has lost ${lacking} of the records of ${revisions} in bucket "key"`,
      );
    }
    from = to;
  };
  for await (const batch of view.scan("key", range)) {
    const cursor = new BatchCursor(batch);
    const uncounted: Buffer[] | undefined = onUncounted && [];
    const found = compareSizes(checked, cursor, uncounted);
    requireCount(earlier({ main: cursor.main, sub: cursor.sub + 1 }, end), found);
    if (uncounted?.length) await onUncounted?.(uncounted);
    yield batch;
  }
  requireCount(end, 0);
}

/**
 * Compares each record of a batch with its size, and leaves the cursor at the last that it has read.
 * @param uncounted gets the keys that have no size
 * @returns how many of the records `countStored` includes
 */
function compareSizes(
  { sizes, endMain }: Checked,
  cursor: BatchCursor,
  uncounted: Buffer[] | undefined,
): number {
  let found = 0;
  for (let i = 0; i < cursor.count; i++) {
    cursor.moveTo(i);
    const { main, sub, bytes } = cursor;
    if (main >= endMain) break;
    const expectedBytes = sizes.of(main, sub);
    if (expectedBytes === 0) uncounted?.push(cursor.copyKey());
    else if (expectedBytes !== bytes) {
      const what = `revision ${main}.${sub} has ${bytes} bytes instead of ${expectedBytes}`;
      throw lossError(`the engine has lost a write to bucket "key": ${what}`);
    } else if (main > sizes.maybeDeletedUpTo) found++;
  }
  return found;
}

/** Two parts are counted, so that old records awaiting deletion can't make up for lost new ones. */
function expected(sizes: RecordSizes, endMain: number): ExpectedRecords[] {
  const ends = [Math.min(sizes.lastRemovedMain + 1, endMain), endMain];
  return ends.map((main, i) => ({
    end: encodeRevisionKey(main, 0),
    countMin: sizes.countStored({ main: ends[i - 1] ?? 0, sub: 0 }, { main, sub: 0 }),
  }));
}

function revisionOf(key: Uint8Array): Revision {
  return { main: revisionKeyMain(key), sub: revisionKeySub(key) };
}

function earlier(a: Revision, b: Revision): Revision {
  return (a.main - b.main || a.sub - b.sub) < 0 ? a : b;
}
