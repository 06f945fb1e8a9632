import type { Gap, RawKeyValue, ReplyTaker } from "@kvorum/api";
import { assert, type Clock } from "@kvorum/base";
import type { MessagePart, UnaryCall } from "@kvorum/grpc";
import type { WorkTurns } from "../work-turns.js";
import { Pace } from "./pace.js";
import { RecordsSource } from "./records-source.js";

/** The parts of a reply, in order. A gap stands for records that are still in the store. */
export type LongReply = readonly (MessagePart | Gap)[];

/** The encoded reply from `start` on, with its gaps between the bytes. */
export function withGaps(bytes: Uint8Array, gaps: readonly Gap[], start = 0): LongReply {
  const reply = gaps.flatMap((gap, i) => [bytes.subarray(gaps[i - 1]?.at ?? start, gap.at), gap]);
  return [...reply, bytes.subarray(gaps.at(-1)!.at)];
}

/**
 * Sends the reply at the client's pace. A reply that is too long for the call is refused before any
 * more of it is read.
 * @param options.turns bound the reading in one turn, in which many clients may want more
 * @throws as `UnreadList.batches`
 */
export async function sendLongReply(
  call: UnaryCall,
  reply: LongReply,
  { clock, turns }: { readonly clock: Clock; readonly turns: WorkTurns },
): Promise<void> {
  let length = 0;
  for (const part of reply) length += "unread" in part ? part.unread.listBytes : part.length;
  if (call.cancelled || call.refusesReply?.(length) === true) return;
  const turn = () => new Promise<void>((resolve) => clock.soon(resolve));
  const pieces = call.respondInPieces?.(length);
  if (pieces === undefined) {
    const parts: MessagePart[] = [];
    for (const part of partsOf(reply, call)) {
      parts.push(part);
      await turn();
      if (call.cancelled) return;
    }
    call.respondParts(parts);
    return;
  }
  const pace = new Pace(pieces);
  const parts = partsOf(reply, call);
  let mayGoOn: Promise<void> | undefined;
  const sendNext = (): void => {
    const part = pace.isOver ? undefined : parts.next().value;
    // Asked for at once: the queue may drain before the loop goes on.
    if (part === undefined) mayGoOn = undefined;
    else mayGoOn = pieces.writePieces([part]) ? turn() : pace.drained();
  };
  try {
    // The first part pins the revisions, which can't wait; it has no unread record.
    sendNext();
    while (mayGoOn !== undefined && !pace.isOver) {
      await mayGoOn;
      await pace.until(turns.run(call, sendNext));
    }
    if (!pace.isOver) pieces.end();
  } finally {
    // That releases the revisions.
    parts.return();
  }
}

function* partsOf(reply: LongReply, taker: ReplyTaker): Generator<MessagePart, void, void> {
  const releases = reply.flatMap((part) => ("unread" in part ? [part.unread.keep()] : []));
  try {
    for (const part of reply) {
      if ("unread" in part) yield* sourcesOf(part, taker);
      else if (part.length > 0) yield part;
    }
  } finally {
    for (const release of releases) release();
  }
}

/** The message's length was announced in advance, so the records must add up to it exactly. */
function* sourcesOf({ unread, tag }: Gap, taker: ReplyTaker): Generator<RecordsSource, void, void> {
  let left = unread.listBytes;
  for (const batch of unread.batches(taker)) {
    const source = sourceOf(batch, tag);
    left -= source.length;
    assert(left >= 0, "records are no longer than their sizes say");
    yield source;
  }
  assert(left === 0, "records are no shorter than their sizes say");
}

/** Empties the batch, which the generators would keep while the reply waits. */
function sourceOf(batch: RawKeyValue[], tag: number): RecordsSource {
  return new RecordsSource(batch.splice(0), tag);
}
