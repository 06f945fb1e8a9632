import { readConsistentIndex, StoreDigest } from "@kvorum/backends/digest";
import { bytesToLatin1 } from "@kvorum/base";
import type { RecordStore } from "../buffer/record-store.js";
import { lossError } from "../error.js";
import { BatchCursor } from "../record/batch-cursor.js";
import { checkedView, lostRecords } from "../record/checked-view.js";
import { encodeRevisionKey, revisionKeyMain, revisionKeySub } from "../record/revision-key.js";
import type { Revision } from "../types.js";
import { type CheckOptions, digestOfBuckets, requireDigest, SMALL_BUCKETS } from "./check-store.js";
import { limits } from "./checkpoint/limits.js";

/**
 * `checkStore` for a store that is in use. It may take hours, so no view stays open for long, and
 * `pace` is called between views. The revisions therefore can't be summed. They are compared one by
 * one with `RecordSizes`, which matched the digest at the start and has changed with it since.
 * Abort it before the store is closed.
 * @throws MvccError "LOST"; BackendError of the scan
 */
export async function scrubStore(records: RecordStore, options: CheckOptions = {}): Promise<void> {
  const { signal, pace, onProgress } = options;
  const { sizes } = records;
  const endMain = sizes.lastPutMain + 1;
  let doneBytes = 0;
  const advance = async (bytes: number): Promise<void> => {
    doneBytes += bytes;
    onProgress?.(doneBytes);
    await pace?.(bytes);
    signal?.throwIfAborted();
  };
  await advance(await scrubSmallBuckets(records, signal));
  const end = encodeRevisionKey(endMain, 0);
  let from: Revision = { main: 0, sub: 0 };
  for (let hasMore = true; hasMore; ) {
    let [batches, bytes] = [0, 0];
    const view = await checkedView(sizes, () => records.engineView(), endMain);
    try {
      const start = encodeRevisionKey(from.main, from.sub);
      for await (const batch of view.scan("key", { start, end })) {
        signal?.throwIfAborted();
        const cursor = new BatchCursor(batch);
        bytes += await compareRevisions(records, cursor, from);
        from = revisionAfter(cursor);
        cursor.recycle();
        if (++batches === limits.viewBatches) break;
      }
      hasMore = batches === limits.viewBatches;
    } finally {
      await view.close();
    }
    await advance(bytes);
  }
}

/**
 * Checks that the committed revisions from `from` to the end of a batch are exactly those that the
 * store counts. It leaves the cursor at the last record.
 * @returns the bytes of the batch's keys and values
 * @throws MvccError "LOST"
 */
export async function compareRevisions(
  records: RecordStore,
  cursor: BatchCursor,
  from: Revision,
): Promise<number> {
  const { sizes } = records;
  const uncounted: Buffer[] = [];
  let totalBytes = 0;
  for (let i = 0; i < cursor.count; i++) {
    cursor.moveTo(i);
    const { main, sub, bytes } = cursor;
    const expected = sizes.of(main, sub);
    totalBytes += bytes;
    if (expected === 0) uncounted.push(cursor.copyKey());
    else if (expected !== bytes) {
      const what = `revision ${main}.${sub} has ${bytes} bytes instead of ${expected}`;
      throw lossError(`the engine has lost a write to bucket "key": ${what}`);
    }
  }
  const to = revisionAfter(cursor);
  const lacking = sizes.countStored(from, to) - (cursor.count - uncounted.length);
  if (lacking > 0) throw lostRecords(lacking, { from, to });
  if (uncounted.length > 0) await requireDeleted(records, uncounted);
  return totalBytes;
}

export function revisionAfter({ main, sub }: Revision): Revision {
  return { main, sub: sub + 1 };
}

/** A compaction may have deleted these records since the view was taken, so a new view decides. */
async function requireDeleted(records: RecordStore, keys: readonly Buffer[]): Promise<void> {
  const deleted = new Set(keys.map(bytesToLatin1));
  const range = { start: keys[0]!, end: Buffer.concat([keys.at(-1)!, Buffer.of(0)]) };
  const view = await records.view();
  try {
    for await (const batch of view.scan("key", range)) {
      const key = batch.keys.find((each) => deleted.has(bytesToLatin1(each)));
      if (key === undefined) continue;
      const what = `revision ${revisionKeyMain(key)}.${revisionKeySub(key)} should not be there`;
      throw lossError(`the engine has lost a deletion in bucket "key": ${what}`);
    }
  } finally {
    await view.close();
  }
}

/** Also commits all revisions so far. @returns the bytes that were read */
async function scrubSmallBuckets(records: RecordStore, signal?: AbortSignal): Promise<number> {
  let readBytes = 0;
  const onProgress = (doneBytes: number): void => {
    readBytes = doneBytes;
  };
  const view = await records.view();
  try {
    const stored = StoreDigest.decode(await readConsistentIndex(view));
    const found = await digestOfBuckets(view, SMALL_BUCKETS, { signal, onProgress });
    requireDigest({ stored, found }, SMALL_BUCKETS);
    return readBytes;
  } finally {
    await view.close();
  }
}
