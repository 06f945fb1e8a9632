import type { MainRevision } from "@kvorum/base";
import { keyAfter } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { type RangeReader, readInTimeSlices } from "../read/time-slices.ts";
import { KeyValueReader } from "../record/key-value.ts";
import type { StoreState } from "../store-state.ts";

export interface KeyVersionsQuery {
  /** A latin1 string. */
  readonly key: string;
  /** Only versions below this revision. */
  readonly before: MainRevision;
  /** At least 1. */
  readonly versionsMax: number;
  /** No further record is read once the values have this size. */
  readonly bytesMax: number;
}

/** A key's state after one revision. A deletion has only zero fields beside `revision`. */
export interface KeyVersion {
  readonly revision: MainRevision;
  readonly deleted: boolean;
  readonly version: number;
  readonly createRevision: MainRevision;
  readonly lease: bigint;
  /** Stored bytes, which must not be modified. */
  readonly value: Uint8Array;
}

export interface KeyVersions {
  /** Newest first. */
  readonly versions: readonly KeyVersion[];
  /** There are older versions. */
  readonly more: boolean;
}

interface Change {
  readonly main: MainRevision;
  readonly sub: number;
  readonly isTombstone: boolean;
}

/** See `Store.keyVersions`. */
export function readKeyVersions(
  state: StoreState,
  query: KeyVersionsQuery,
  reader: RangeReader,
): KeyVersions | Promise<KeyVersions> {
  const changes = newestChanges(state, query);
  const count = Math.min(changes.length, query.versionsMax);
  const versions: KeyVersion[] = [];
  let bytes = 0;
  const isDone = () => versions.length === count || bytes >= query.bytesMax;
  const read = {
    step(units: number): boolean {
      for (let left = units; left > 0 && !isDone(); left -= limits.rangeFetchUnits) {
        const version = versionOf(state, changes[versions.length]!);
        versions.push(version);
        bytes += version.value.length;
      }
      return isDone();
    },
    response: () => ({ versions, more: versions.length < changes.length }),
  };
  return readInTimeSlices(state, read, state.compactRevision, reader);
}

/**
 * More than `versionsMax` changes if there are that many, newest first. A revision list can only be
 * read forwards, so this bisects for the latest start that yields enough.
 */
function newestChanges(state: StoreState, query: KeyVersionsQuery): Change[] {
  const { key, versionsMax } = query;
  const { compactRevision } = state;
  const before = Math.min(query.before, state.currentRevision + 1);
  const changesFrom = (from: MainRevision): Change[] => {
    const changes: Change[] = [];
    state.index.visitRevisions({ start: key, end: keyAfter(key) }, (_, cursor) => {
      cursor.skipTowards(Math.max(from - 1, compactRevision));
      while (cursor.next()) {
        const { main, sub, isTombstone } = cursor;
        // Only the last change of a revision is visible. A running compaction may not have reached
        // this key yet, so what it will drop is dropped here.
        if (main <= compactRevision || main === changes.at(-1)?.main) changes.pop();
        if (main >= before || changes.length > versionsMax) break;
        const isCompacted = isTombstone && main < compactRevision;
        if (main >= from && !isCompacted) changes.push({ main, sub, isTombstone });
      }
      return false;
    });
    return changes;
  };
  let low = 0;
  for (let high = before; low < high;) {
    const middle = low + Math.ceil((high - low) / 2);
    if (changesFrom(middle).length > versionsMax) low = middle;
    else high = middle - 1;
  }
  return changesFrom(low).reverse();
}

function versionOf(state: StoreState, { main, sub, isTombstone }: Change): KeyVersion {
  const fields = new KeyValueReader();
  if (!isTombstone) fields.read(state.reader.readOnce(main, sub));
  const { version, createRevision, lease } = fields;
  const value = fields.value();
  return { revision: main, deleted: isTombstone, version, createRevision, lease, value };
}
