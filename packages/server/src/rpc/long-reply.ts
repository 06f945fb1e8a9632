import { assert, type Clock } from "@kvorum/base";
import type { MessagePart, UnaryCall } from "@kvorum/grpc";
import type { UnreadRecords } from "@kvorum/mvcc";
import { Pace } from "./pace.js";
import { RecordsSource } from "./records-source.js";

/** A range's reply of which some records are still in the store. */
export interface LongReply {
  /** The header, and the records that were read. */
  readonly before: readonly MessagePart[];
  readonly unread: UnreadRecords;
  readonly after: Uint8Array;
}

/**
 * Sends it at the pace of its client. One that is too long for the call is refused before any more
 * of it is read.
 * @throws as `UnreadRecords.batches`
 */
export async function sendLongReply(
  call: UnaryCall,
  { before, unread, after }: LongReply,
  clock: Clock,
): Promise<void> {
  const lengthBefore = before.reduce((sum, { length }) => sum + length, 0);
  const length = lengthBefore + unread.listBytes + after.length;
  if (call.cancelled || call.refusesReply?.(length) === true) return;
  const turn = () => new Promise<void>((resolve) => clock.soon(resolve));
  const reply = call.respondInPieces?.(length);
  if (reply === undefined) {
    const parts = [...before];
    for (const records of sourcesOf(unread)) {
      parts.push(records);
      await turn();
      if (call.cancelled) return;
    }
    call.respondParts([...parts, after]);
    return;
  }
  const pace = new Pace(reply);
  let mayGoOn = reply.writePieces(before);
  // Leaving the loop returns the batches, which gives their revision free.
  for (const records of sourcesOf(unread)) {
    await (mayGoOn ? turn() : pace.drained());
    if (pace.isOver) return;
    mayGoOn = reply.writePieces([records]);
  }
  reply.writePieces([after]);
  reply.end();
}

/** The message's length was told beforehand, so the records must come to it exactly. */
function* sourcesOf(unread: UnreadRecords): Generator<RecordsSource, void, void> {
  let left = unread.listBytes;
  for (const batch of unread.batches()) {
    const source = new RecordsSource(batch);
    left -= source.length;
    assert(left >= 0, "records are no longer than their sizes say");
    yield source;
  }
  assert(left === 0, "records are no shorter than their sizes say");
}
