import { etcdserverpb } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import type { KeyAt, Revision } from "../types.ts";

const { VALUE, LEASE } = etcdserverpb.Compare_CompareTarget;

/** Prefetches the first `keysMax` records of a range. */
export function prefetchRange(
  { index, reader, records }: StoreState,
  range: KeyRange,
  { at, keysMax }: { readonly at: number; readonly keysMax: number },
): void {
  if (!records.isCold) return;
  const found = emptyRevision();
  const revisions: Revision[] = [];
  let left = Math.min(keysMax, limits.readAheadRecords);
  index.visit(range, at, found, () => {
    if (!reader.holds(found)) revisions.push({ main: found.main, sub: found.sub });
    return --left > 0;
  });
  records.readAhead(revisions);
}

/** Prefetches the records that the keys had at the given revisions. */
export function prefetchKeys(state: StoreState, wanted: readonly KeyAt[]): void {
  state.records.readAhead(uncachedRevisions(state, wanted));
}

/** The revisions that the keys had, of those whose records only the engine has. */
export function uncachedRevisions(state: StoreState, wanted: readonly KeyAt[]): Revision[] {
  const { index, reader, compactRevision } = state;
  const revisions: Revision[] = [];
  for (const { key, main } of wanted) {
    const found = emptyRevision();
    const isFound = main >= compactRevision && index.find(key, main, found);
    if (isFound && !reader.holds(found)) revisions.push(found);
  }
  return revisions;
}

/** The single keys whose records these compares and operations read. Ranges prefetch by themselves. */
export function keysReadBy(
  { currentRevision }: StoreState,
  compares: readonly etcdserverpb.Compare[],
  operations: readonly etcdserverpb.RequestOp[],
): KeyAt[] {
  const keys: KeyAt[] = [];
  for (const { key, rangeEnd, target } of compares) {
    if (rangeEnd.length > 0 || (target !== VALUE && target !== LEASE)) continue;
    keys.push({ key: bytesToLatin1(key), main: currentRevision });
  }
  for (const { request } of operations) {
    if (request?.$case !== "requestRange") continue;
    const { key, rangeEnd, revision, keysOnly, countOnly } = request.value;
    if (rangeEnd.length > 0 || keysOnly || countOnly || revision > currentRevision) continue;
    keys.push({ key: bytesToLatin1(key), main: revision > 0 ? revision : currentRevision });
  }
  return keys;
}

/** Prefetches those of the records that are not in memory. */
export function prefetchRevisions(
  { reader, records }: StoreState,
  revisions: readonly Revision[],
): void {
  records.readAhead(revisions.filter((revision) => !reader.holds(revision)));
}
