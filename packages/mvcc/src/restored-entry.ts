import { type IndexEntry, KeyIndex } from "./key-index.js";

/**
 * A record of bucket "key" as the index needs it. A record that creates its key, at sub 0 and
 * without a lease, is represented by just its main revision. Most records of a large store are of
 * that kind.
 */
export type RestoredRecord =
  | number
  | {
      readonly main: number;
      readonly sub: number;
      readonly isTombstone: boolean;
      readonly created: number;
      readonly version: number;
      readonly lease: bigint;
    };

/**
 * The entry of a key after its next record, oldest first. Takes over `entry`, which is undefined
 * before the first one. What a record says of creation and version holds for those before it that a
 * compaction has removed.
 */
export function extendEntry(
  key: string,
  entry: IndexEntry | undefined,
  record: RestoredRecord,
): IndexEntry {
  if (entry === undefined) return typeof record === "number" ? record : firstEntry(key, record);
  const index = typeof entry === "number" ? KeyIndex.ofCreation(key, entry) : entry;
  if (typeof record !== "number" && record.isTombstone) {
    if (index.isLive) index.tombstone(record.main, record.sub);
    else index.tombstoneAlone(record.main, record.sub);
    return index;
  }
  if (typeof record === "number") index.put(record, 0, 0n);
  else index.put(record.main, record.sub, record.lease);
  index.created = typeof record === "number" ? record : record.created;
  index.version = typeof record === "number" ? 1 : record.version;
  return index;
}

/** Whether the key's next record lets the compaction remove the entry's only revision. */
export function replaces(
  record: RestoredRecord,
  entry: IndexEntry,
  compactRevision: number,
): boolean {
  if (typeof entry !== "number" && entry.hasHistory) return false;
  if (typeof record === "number") return record <= compactRevision;
  return !record.isTombstone && record.main <= compactRevision;
}

/** A second tombstone in a row, which says nothing new: etcd warns and goes on. */
export function isRepeated(entry: IndexEntry | undefined, record: RestoredRecord): boolean {
  if (typeof record === "number" || !record.isTombstone) return false;
  return entry !== undefined && typeof entry !== "number" && !entry.isLive;
}

function firstEntry(key: string, record: Exclude<RestoredRecord, number>): IndexEntry {
  const { main, sub, created, version, isTombstone, lease } = record;
  const index = new KeyIndex(key, { main, sub, created, version }, lease);
  if (isTombstone) index.tombstoneAlone(main, sub);
  return index.single ?? index;
}
