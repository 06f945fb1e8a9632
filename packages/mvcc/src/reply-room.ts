import type { ReplyTaker } from "@kvorum/api";
import { limits } from "./limits.js";
import type { StoreState } from "./store-state.js";

/** What the lists of one reply may still read at once; their later records stay unread. */
export interface ReplyRoom {
  bytesLeft: number;
  /** How much of that its taker wants now; all where absent. */
  portionLeft?: number | undefined;
  /** What was left when the portion ended. It holds the records that a compaction would take. */
  sparedBytes?: number;
  /** The portion ends before a large record. */
  readonly defersLarge?: boolean | undefined;
}

/** The room of a new reply, with the taker's portion as it is now. */
export function replyRoom(taker: ReplyTaker | undefined): ReplyRoom {
  return {
    bytesLeft: limits.replyReadBytes,
    portionLeft: taker?.portionBytes,
    sparedBytes: 0,
    defersLarge: taker?.defersLarge,
  };
}

/** Whether to read this record now. Once false, it is false for all that follow. */
export function hasRoomFor(state: StoreState, room: ReplyRoom, main: number, sub: number): boolean {
  if (room.bytesLeft <= 0) return false;
  if (!room.defersLarge || state.records.sizes.of(main, sub) <= limits.largeRecordBytes)
    return true;
  endPortion(room);
  return false;
}

/**
 * Whether a batch ends before a record of these bytes, for a taker that defers large ones. Such a
 * record begins a batch, once the taker admits it.
 */
export function endsBatch(taker: ReplyTaker, batch: readonly unknown[], bytes: number): boolean {
  if (bytes <= limits.largeRecordBytes) return false;
  return batch.length > 0 || taker.admitsLarge?.(bytes) === false;
}

/** Counts the bytes of a record that was read while there was room. */
export function takeRoom(room: ReplyRoom, bytes: number): void {
  room.bytesLeft -= bytes;
  if (room.portionLeft === undefined) return;
  room.portionLeft -= bytes;
  if (room.portionLeft <= 0) endPortion(room);
}

function endPortion(room: ReplyRoom): void {
  room.sparedBytes = room.bytesLeft;
  room.bytesLeft = 0;
}

/** Bytes to read for the taker now: `usualBytes`, unless its portion is shorter. */
export function portionOf(taker: ReplyTaker | undefined, usualBytes: number): number {
  return Math.min(usualBytes, taker?.portionBytes ?? usualBytes);
}
