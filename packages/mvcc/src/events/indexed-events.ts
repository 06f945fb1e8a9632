import type { MainRevision } from "@kvorum/base";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import type { ChangeSink } from "../key-index/revision-sinks.ts";
import { limits } from "../limits.ts";
import { prefetchRevisions } from "../read/prefetch.ts";
import type { StoreState } from "../store-state.ts";
import type { PastEvents, Revision, StoreEvent } from "../types.ts";
import { DeleteEvent } from "./delete-event.ts";
import { storedEvent } from "./stored-event.ts";

/**
 * The events of a range from revision `from` on, found through the index. The cost depends on the
 * range's keys and these events, not on other writes. `limits.indexedEventsMax` and
 * `limits.indexedBytesMax` bound the result; a revision is never split.
 * @returns undefined where `EventReader` is about as quick, or knows more than the index
 * @throws as `RecordReader`
 */
export function readIndexedEvents(
  state: StoreState,
  range: KeyRange,
  from: MainRevision,
): PastEvents | undefined {
  const { index, strays, compactRevision, currentRevision, records } = state;
  // At the compacted revision the index may name a put that is already deleted.
  if (from <= compactRevision || strays.length > 0) return undefined;
  const to = currentRevision + 1;
  const keysMax = Math.min(limits.indexedKeysMax, (to - from) * limits.indexedKeysPerRevision);
  const keys = index.sizeOf(range, keysMax);
  if (keys > keysMax) return undefined;
  const changes = new FirstChanges({ from, to, keys });
  index.visitChanges(range, changes);
  changes.cutAtCount();
  changes.cutAtBytes(({ main, sub }) => records.sizes.of(main, sub));
  return changes.isDone ? undefined : readChanges(state, changes);
}

interface Change extends Revision {
  readonly key: string;
  readonly isTombstone: boolean;
}

/**
 * Collects all changes of a range in `[from, to)`. They arrive by key; if there are too many, `to`
 * is lowered.
 */
class FirstChanges implements ChangeSink {
  readonly from: MainRevision;
  to: MainRevision;
  /** The changes are so dense that the index is no faster than a scan. */
  isDone = false;
  /** In revision order after a cut. */
  readonly list: Change[] = [];
  readonly #keys: number;

  /** @param span.keys how many the range has */
  constructor(span: { readonly from: number; readonly to: number; readonly keys: number }) {
    this.from = span.from;
    this.to = span.to;
    this.#keys = span.keys;
  }

  add(key: string, main: number, sub: number, isTombstone: boolean): void {
    const count = this.list.push({ key, main, sub, isTombstone });
    if (count > 2 * limits.indexedEventsMax) this.cutAtCount();
  }

  cutAtCount(): void {
    this.list.sort((left, right) => left.main - right.main || left.sub - right.sub);
    this.#endBefore(this.list[limits.indexedEventsMax]?.main ?? this.to);
  }

  /** After `cutAtCount`. */
  cutAtBytes(bytesOf: (change: Change) => number): void {
    let bytes = 0;
    for (const change of this.list) {
      bytes += bytesOf(change);
      if (bytes < limits.indexedBytesMax) continue;
      this.#endBefore(this.list.find(({ main }) => main > change.main)?.main ?? this.to);
      return;
    }
  }

  #endBefore(main: MainRevision): void {
    this.to = main;
    this.list.length = this.list.findLastIndex((change) => change.main < main) + 1;
    const revisionsWorth =
      this.#keys / limits.indexedKeysPerRevision + this.list.length * limits.indexedEventRevisions;
    this.isDone ||= revisionsWorth >= this.to - this.from;
  }
}

/** Ends early at a revision when the disk is slow, as a range does. */
function readChanges(state: StoreState, { list, to }: FirstChanges): PastEvents {
  const { clock, records, reader } = state;
  const stallsAtMs = clock.nowMs() + limits.rangeStallMs;
  const revisions: { readonly main: MainRevision; readonly events: StoreEvent[] }[] = [];
  let isStalled = false;
  for (const [i, { key, main, sub, isTombstone }] of list.entries()) {
    if (i > 0 && i % limits.rangeStallRecords === 0) isStalled = clock.nowMs() >= stallsAtMs;
    if (revisions.at(-1)?.main !== main) {
      if (isStalled) return { revisions, next: main };
      revisions.push({ main, events: [] });
    }
    if (i % limits.readAheadRecords === 0 && records.isCold) {
      const upcoming = list.slice(i, i + limits.readAheadRecords);
      prefetchRevisions(
        state,
        upcoming.filter((change) => !change.isTombstone),
      );
    }
    const event = isTombstone
      ? new DeleteEvent(key, main, sub)
      : storedEvent({ main, sub }, reader.readOnce(main, sub), false);
    revisions.at(-1)!.events.push(event);
  }
  return { revisions, next: to };
}
