// Whether a loaded checkpoint describes the store beside it. Neither test scans the store.

import { StoreDigest } from "@kvorum/backends/digest";
import type { RecordStore } from "../../buffer/record-store.ts";
import { RevisionSet } from "../../compaction/revision-set.ts";
import { lossError } from "../../error.ts";
import { emptyRevision } from "../../key-index/found-revision.ts";
import type { TreeIndex } from "../../key-index/tree-index.ts";
import { KeyValueReader } from "../../record/key-value.ts";
import type { RecordSizes } from "../../record/record-sizes.ts";

interface Resumed {
  readonly index: TreeIndex;
  readonly sizes: RecordSizes;
  /** A compaction that was scheduled and not finished; -1 when there is none. */
  readonly unfinishedAt: number;
}

/**
 * Whether the records that a checkpoint and the scan after it have counted are those of the digest.
 *
 * The checkpoint still has the records that an unfinished compaction has deleted. The digest tells
 * their number, and a compaction deletes in revision order, so they are found without a read and
 * removed from `sizes`. That fails if a second compaction was requested while the first one ran.
 */
export function matchDigest(stored: StoreDigest, { index, sizes, unfinishedAt }: Resumed): boolean {
  let surplus = (sizes.heldCount - stored.count("key")) >>> 0;
  if (surplus > 0 && unfinishedAt !== -1) {
    const dead = deadAt(index, unfinishedAt);
    dead.sortSome(Number.POSITIVE_INFINITY);
    dead.take(dead.count, (main, sub) => {
      if (surplus > 0 && sizes.remove(main, sub) > 0) surplus--;
    });
  }
  const counted = new StoreDigest();
  sizes.addTo(counted);
  return stored.differenceOf(counted, "key") === undefined;
}

/** What a compaction deletes, by the rule of `RevisionLists.compact`. The index stays as it is. */
function deadAt(index: TreeIndex, at: number): RevisionSet {
  const dead = new RevisionSet();
  index.visitPacked("", Number.POSITIVE_INFINITY, (leaf, i, entries) => {
    const cursor = entries.revisions(leaf.valueAt(i));
    let [putMain, putSub] = [-1, 0];
    while (cursor.next() && cursor.main <= at) {
      const { main, sub, isTombstone } = cursor;
      if (putMain !== -1) dead.add(putMain, putSub, false);
      if (isTombstone && main < at) dead.add(main, sub, true);
      putMain = isTombstone ? -1 : main;
      putSub = sub;
    }
  });
  return dead;
}

/**
 * Whether the engine holds these keys where the index says, as of each revision. False if the
 * engine's files were replaced by those of another history.
 * @throws MvccError "LOST" if most are there and the others are missing. Dropping the checkpoint
 * would then hide the loss.
 */
export function fits(
  records: Pick<RecordStore, "engineRecord">,
  index: TreeIndex,
  keys: readonly string[],
  revisions: readonly number[],
): boolean {
  const found = emptyRevision();
  const reader = new KeyValueReader();
  const missing: number[] = [];
  let present = 0;
  for (const revision of revisions) {
    for (const key of keys) {
      if (!index.find(key, revision, found)) continue;
      const record = records.engineRecord(found.main, found.sub);
      if (record === undefined) missing.push(found.main);
      else if (reader.read(record).keyText() === key) present++;
      else return false;
    }
  }
  if (missing.length === 0) return true;
  if (present <= missing.length) return false;
  throw lossError(`the engine has lost a record of revision ${missing[0]}`);
}
