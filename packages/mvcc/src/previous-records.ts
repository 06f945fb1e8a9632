import type { RawKeyValue } from "@kvorum/api";
import { readAheadRevisions } from "./gathered-reads.js";
import { limits } from "./limits.js";
import { hasRoomFor, type ReplyRoom, takeRoom } from "./reply-room.js";
import type { StoreState } from "./store-state.js";
import type { Revision } from "./types.js";
import { UnreadRecords } from "./unread-records.js";

/** The old records of a deletion or a put, for `prev_kv`. */
export interface PreviousRecords {
  readonly prevKvs: readonly RawKeyValue[];
  readonly unread?: UnreadRecords;
}

/**
 * Reads as many previous records as the reply's budget allows, in groups and without caching them.
 * The remainder is listed as unread.
 * @throws as `RecordReader.read`
 */
export function readPrevious(
  state: StoreState,
  revisions: readonly Revision[],
  budget: ReplyRoom,
): PreviousRecords {
  const prevKvs: RawKeyValue[] = [];
  let i = 0;
  for (; i < revisions.length; i++) {
    const { main, sub } = revisions[i]!;
    if (!hasRoomFor(state, budget, main, sub)) break;
    if (i % limits.readAheadRecords === 0 && state.records.isCold) {
      readAheadRevisions(state, revisions.slice(i, i + limits.readAheadRecords));
    }
    const record = state.reader.readOnce(main, sub);
    takeRoom(budget, record.length);
    prevKvs.push(record);
  }
  if (i === revisions.length) return { prevKvs };
  const unread = new UnreadRecords(state, state.currentRevision, budget);
  for (const { main, sub } of revisions.slice(i)) unread.add(main, sub);
  return { prevKvs, unread };
}
