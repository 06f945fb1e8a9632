import type { MainRevision } from "@kvorum/base";
import { limits } from "../limits.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import type { StoreState } from "../store-state.ts";
import type { PastEvents, Revision } from "../types.ts";
import { copiedEvent, StoredRevision } from "./stored-event.ts";

/**
 * The past events of all keys from `from` on, if their records are large. Those are read one by one,
 * since a scan would copy each into fresh memory once more, to hand it over from its thread.
 * @returns undefined where a scan is quicker; otherwise as `EventReader.read`
 * @throws as `RecordReader`
 */
export function readLargeEvents(
  state: StoreState,
  from: MainRevision,
  revisionsMax: number,
): PastEvents | undefined {
  const part = largePart(state, from, revisionsMax);
  if (part === undefined) return undefined;
  const revisions: StoredRevision[] = [];
  for (const revision of part) {
    const { main, sub } = revision;
    if (sub === 0) revisions.push(new StoredRevision(main));
    // Only its key tells that a record is a tombstone.
    const tombstone = state.records.get("key", encodeRevisionKey(main, sub, true));
    const record = tombstone ?? state.reader.readOnce(main, sub, BORROWER);
    revisions.at(-1)!.events.push(copiedEvent(revision, record, tombstone !== undefined));
  }
  return { revisions, next: from + revisions.length };
}

/** The records of the next part, if all of its revisions are whole and they are large on average. */
function largePart(
  { records, compactRevision, currentRevision }: StoreState,
  from: MainRevision,
  revisionsMax: number,
): Revision[] | undefined {
  const { eventReadBytesMax, largeEventBytesMin } = limits;
  // A compaction deletes some records of its own revision.
  if (from <= compactRevision || records.isCold) return undefined;
  const end = Math.min(currentRevision + 1, from + revisionsMax);
  const part: Revision[] = [];
  let bytes = 0;
  let main = from;
  for (; main < end && bytes < eventReadBytesMax; main++) {
    for (let sub = 0; sub === 0 || records.sizes.of(main, sub) > 0; sub++) {
      const size = records.sizes.of(main, sub);
      bytes += size;
      const isTooMany = part.push({ main, sub }) * largeEventBytesMin > 2 * eventReadBytesMax;
      if (size === 0 || isTooMany || bytes > 2 * eventReadBytesMax) return undefined;
    }
  }
  const isWhole =
    records.sizes.countStored({ main: from, sub: 0 }, { main, sub: 0 }) === part.length;
  return isWhole && bytes >= part.length * largeEventBytesMin ? part : undefined;
}

const BORROWER = { borrows: true };
