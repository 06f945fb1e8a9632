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
 * Reads as many previous records as there is room for, in groups and without caching them, and
 * notes the rest.
 * @throws as `RecordReader.read`
 */
export function readPrevious(
  state: StoreState,
  revisions: readonly Revision[],
  room: ReplyRoom,
): PreviousRecords {
  const prevKvs: RawKeyValue[] = [];
  let i = 0;
  for (; i < revisions.length; i++) {
    const { main, sub } = revisions[i]!;
    if (!hasRoomFor(state, room, main, sub)) break;
    if (i % limits.readAheadRecords === 0 && state.records.isCold) {
      readAheadRevisions(state, revisions.slice(i, i + limits.readAheadRecords));
    }
    const record = state.reader.readOnce(main, sub);
    takeRoom(room, record.length);
    prevKvs.push(record);
  }
  if (i === revisions.length) return { prevKvs };
  const unread = new UnreadRecords(state, state.currentRevision, room);
  for (const { main, sub } of revisions.slice(i)) unread.add(main, sub);
  return { prevKvs, unread };
}
