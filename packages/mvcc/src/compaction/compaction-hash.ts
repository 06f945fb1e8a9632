import { limits } from "../limits.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import { nextBatches } from "../record/next-batches.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import type { StoreState } from "../store-state.ts";
import { findKept, RevisionHasher } from "./revision-hasher.ts";

export interface CompactionHashOptions {
  readonly revision: number;
  /** The revision of the previous compaction; -1 if there was none. */
  readonly previousRevision: number;
  /** Awaited after each time slice, with its duration. Throws to abort the hash. */
  readonly pause: (workMs: number) => Promise<void>;
}

/**
 * The hash that etcd computes during a compaction: HashKV at `revision`, as it was after the
 * previous compaction. This reads the whole store up to `revision`, so it runs only on request,
 * before anything is deleted.
 */
export async function hashCompaction(
  state: StoreState,
  { revision, previousRevision, pause }: CompactionHashOptions,
): Promise<number> {
  const hashed = { compactRevision: previousRevision, revision };
  const { kept, keepsNothing } = await findKept(state.index, hashed, () => pause(0));
  // A tombstone at exactly this revision is kept too.
  const isEmpty = keepsNothing && previousRevision > 0 && !(await hasTombstoneAt(state, revision));
  const hasher = new RevisionHasher({ ...hashed, kept, keepsNothing: isEmpty });
  let from = encodeRevisionKey(0, 0);
  for (;;) {
    const range = { start: from, end: encodeRevisionKey(revision + 1, 0) };
    const cursors = await nextBatches(await state.records.engineView(), range);
    const last = cursors.at(-1);
    if (last === undefined) return hasher.digest();
    // Each cursor stands at its last record.
    from = encodeRevisionKey(last.main, last.sub + 1);
    // Dropped one by one, because each holds a mebibyte.
    for (let cursor = cursors.shift(); cursor !== undefined; cursor = cursors.shift()) {
      for (let at = 0; at < cursor.count; at += limits.hashChunkRecords) {
        const startMs = state.clock.nowMs();
        const end = Math.min(cursor.count, at + limits.hashChunkRecords);
        for (let i = at; i < end; i++) {
          cursor.moveTo(i);
          hasher.add(cursor);
        }
        hasher.endBatch();
        await pause(state.clock.nowMs() - startMs);
      }
      cursor.recycle();
    }
  }
}

async function hasTombstoneAt({ records }: StoreState, revision: number): Promise<boolean> {
  const view = await records.engineView();
  try {
    const range = {
      start: encodeRevisionKey(revision, 0),
      end: encodeRevisionKey(revision + 1, 0),
    };
    for await (const batch of view.scan("key", range)) {
      const cursor = new BatchCursor(batch);
      for (let i = 0; i < cursor.count; i++) {
        cursor.moveTo(i);
        if (cursor.isTombstone) return true;
      }
    }
    return false;
  } finally {
    await view.close();
  }
}
