import type { MemberWal } from "../repair/member-wal.ts";
import type { CompletedStore } from "./complete-store.ts";

/**
 * Chooses the store that a new history begins from. The others only fill its holes, so the newest
 * data count before the fewest holes, and an index that is not proven counts for nothing.
 */
export function chooseBase(
  stores: readonly CompletedStore[],
  wal: MemberWal | undefined,
): CompletedStore | undefined {
  const indexOf = ({ base }: CompletedStore) => base.position?.index ?? 0;
  const doubtOf = ({ base }: CompletedStore) => (!base.position ? 2 : base.isUnproven ? 1 : 0);
  // The entries that the store has applied, and those that the WAL can add.
  const entriesOf = (store: CompletedStore) =>
    indexOf(store) +
    (wal ? Math.max(0, wal.lastIndex - Math.max(indexOf(store), wal.base.index)) : 0);
  const [best] = stores.toSorted(
    (left, right) =>
      doubtOf(left) - doubtOf(right) ||
      entriesOf(right) - entriesOf(left) ||
      left.incomplete.length - right.incomplete.length,
  );
  if (best === undefined || (wal !== undefined && indexOf(best) >= wal.base.index)) return best;
  // The WAL can't bring that store up to date. One that has lost its index may still be newer.
  const isNewer = ({ base, lastRevision }: CompletedStore) =>
    !base.position && !base.isUnproven && lastRevision > best.lastRevision;
  return stores.find(isNewer) ?? best;
}
