import { bytesToLatin1 } from "@kvorum/base";
import { emptyRevision, type FoundRevision } from "../key-index/found-revision.ts";
import { storedBytes } from "../record/revision-key.ts";
import type { StoreState } from "../store-state.ts";

/** A record as `bytes[start, end)`: stored bytes, which the next use of any store may overwrite. */
export interface LatestRecord {
  bytes: Uint8Array;
  start: number;
  end: number;
  /** For a longer record only `end - start` is set, and no read is counted. Absent: no bound. */
  readonly bytesMax?: number;
}

/**
 * The hot path of all reads: the newest record of the key `bytes[start, end)`, of which nothing but
 * its bytes is wanted. For a key that was read before nothing is allocated and no index searched.
 * @returns false when the key does not exist
 */
export function readLatest(
  state: StoreState,
  key: { readonly bytes: Uint8Array; readonly start: number; readonly end: number },
  into: LatestRecord,
): boolean {
  state.keyReads++;
  const { reader, records, counters } = state;
  const { latest } = reader;
  const { bytes, start, end } = key;
  const { bytesMax = Number.POSITIVE_INFINITY } = into;
  // The cache already has the puts of a paused write, and must not get back what that deleted.
  const usesCache = state.pausedWrite === undefined;
  if (usesCache && latest.find(bytes, start, end)) {
    into.bytes = latest.bytes;
    into.start = latest.start;
    into.end = latest.end;
    if (into.end - into.start > bytesMax) return true;
    counters.ranges++;
    counters.cacheHits++;
    return true;
  }
  const keyBytes = bytes.subarray(start, end);
  const isFound = findNewest(state, keyBytes, found);
  into.start = 0;
  into.end = isFound ? records.sizes.of(found.main, found.sub) - storedBytes(0, false) : 0;
  if (into.end > bytesMax) return true;
  counters.ranges++;
  if (!isFound) return false;
  const startMs = state.clock.nowMs();
  const record = reader.readOnce(found.main, found.sub, BORROWER);
  state.keyReadsMs += state.clock.nowMs() - startMs;
  if (usesCache) latest.add(keyBytes, record);
  into.bytes = record;
  into.end = record.length;
  return true;
}

/** About the size of the record that `readLatest` would find, or 0. It reads no record. */
export function sizeOfLatest(state: StoreState, key: Parameters<typeof readLatest>[1]): number {
  const { latest } = state.reader;
  const { bytes, start, end } = key;
  if (latest.find(bytes, start, end)) return latest.end - latest.start;
  const isFound = findNewest(state, bytes.subarray(start, end), found);
  return isFound ? state.records.sizes.of(found.main, found.sub) : 0;
}

/** The newest revision of a key that exists. One that was put lately needs no search of the index. */
export function findNewest(
  { index, reader, currentRevision }: StoreState,
  key: Uint8Array,
  into: FoundRevision,
): boolean {
  const known = reader.latest.seek(key);
  if (known !== undefined) return index.findLive(known, currentRevision, into);
  return index.find(bytesToLatin1(key), currentRevision, into);
}

const found = emptyRevision();
const BORROWER = { borrows: true };
