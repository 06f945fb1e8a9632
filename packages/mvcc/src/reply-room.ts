import type { ReplyTaker } from "@kvorum/api";
import { limits } from "./limits.js";

/** What the lists of one reply may still read at once; their later records stay unread. */
export interface ReplyRoom {
  bytesLeft: number;
  /** How much of that its taker wants now; all where absent. */
  portionLeft?: number | undefined;
  /** What was left when the portion ended. It holds the records that a compaction would take. */
  sparedBytes?: number;
}

/** The room of a new reply, with the taker's portion as it is now. */
export function replyRoom(taker: ReplyTaker | undefined): ReplyRoom {
  return { bytesLeft: limits.replyReadBytes, portionLeft: taker?.portionBytes, sparedBytes: 0 };
}

/** Counts the bytes of a record that was read while there was room. */
export function takeRoom(room: ReplyRoom, bytes: number): void {
  room.bytesLeft -= bytes;
  if (room.portionLeft === undefined) return;
  room.portionLeft -= bytes;
  if (room.portionLeft > 0) return;
  room.sparedBytes = room.bytesLeft;
  room.bytesLeft = 0;
}

/** Bytes to read for the taker now: `usualBytes`, unless its portion is shorter. */
export function portionOf(taker: ReplyTaker | undefined, usualBytes: number): number {
  return Math.min(usualBytes, taker?.portionBytes ?? usualBytes);
}
