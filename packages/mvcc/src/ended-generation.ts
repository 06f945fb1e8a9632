import type { FoundRevision } from "./found-revision.js";
import { lastAtOrBelow } from "./last-at-or-below.js";

/** A finished life of a key: its last revision is the tombstone. */
export interface EndedGeneration {
  readonly created: number;
  /** Version that the tombstone would have. */
  readonly version: number;
  readonly mains: readonly number[];
  readonly subs: readonly number[];
}

/** Takes each revision that a compaction forgets; positional, because they are many. */
export interface DeadRevisionSink {
  add(main: number, sub: number, isTombstone: boolean): void;
}

/** Takes the revisions in `[from, to)` of some keys; positional, because they are many. */
export interface ChangeSink {
  readonly from: number;
  /** It may become lower with each one. */
  readonly to: number;
  /** No further key is wanted. */
  readonly isDone: boolean;
  add(key: string, main: number, sub: number, isTombstone: boolean): void;
}

/** The place of the first life whose tombstone is at or after `at`; behind the last if none is. */
export function firstEndedFrom(ended: readonly EndedGeneration[], at: number): number {
  let low = 0;
  let high = ended.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ended[middle]!.mains.at(-1)! < at) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Tells `sink` its revisions of lives that are over, oldest first. */
export function visitEnded(key: string, ended: readonly EndedGeneration[], sink: ChangeSink): void {
  for (let g = firstEndedFrom(ended, sink.from); g < ended.length; g++) {
    const { mains, subs } = ended[g]!;
    for (let i = lastAtOrBelow(mains, mains.length, sink.from - 1) + 1; i < mains.length; i++) {
      if (mains[i]! >= sink.to) return;
      sink.add(key, mains[i]!, subs[i]!, i === mains.length - 1);
    }
  }
}

/** What a read at `at` sees of lives that are over. @returns false when the key did not exist */
export function findEnded(
  ended: readonly EndedGeneration[],
  at: number,
  into: FoundRevision,
): boolean {
  // The usual case: the key is deleted by then.
  if (ended.at(-1)!.mains.at(-1)! <= at) return false;
  const { mains, subs, created, version } = ended[firstEndedFrom(ended, at + 1)]!;
  const i = lastAtOrBelow(mains, mains.length, at);
  if (i === -1) return false;
  into.main = mains[i]!;
  into.sub = subs[i]!;
  into.created = created;
  into.version = version - (mains.length - 1 - i);
  return true;
}

/**
 * What a compaction at `at` leaves of them: the first that ended at or after `at` keeps its newest
 * revision at or below `at`, and those before it go.
 */
export function compactEnded(
  ended: readonly EndedGeneration[],
  at: number,
  dead: DeadRevisionSink,
): EndedGeneration[] {
  const gone = firstEndedFrom(ended, at);
  for (let g = 0; g < gone; g++) tell(ended[g]!, ended[g]!.mains.length, dead);
  const left = ended.slice(gone);
  const [first] = left;
  const goneOfFirst =
    first === undefined ? 0 : Math.max(0, lastAtOrBelow(first.mains, first.mains.length, at));
  if (first === undefined || goneOfFirst === 0) return left;
  tell(first, goneOfFirst, dead);
  const { mains, subs } = first;
  left[0] = { ...first, mains: mains.slice(goneOfFirst), subs: subs.slice(goneOfFirst) };
  return left;
}

/** The first `count` revisions. */
function tell({ mains, subs }: EndedGeneration, count: number, dead: DeadRevisionSink): void {
  for (let i = 0; i < count; i++) dead.add(mains[i]!, subs[i]!, i === mains.length - 1);
}
