import type { Gap, RawKeyValue, ResponseConsumer } from "@kvorum/api";
import { assert, type Clock, turn } from "@kvorum/base";
import type { MessagePart, UnaryCall } from "@kvorum/grpc";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { Pace } from "./pace.ts";
import { RecordsSource } from "./records-source.ts";

/** The parts of a response, in order. A gap stands for records that are still in the store. */
export type LongResponse = readonly (MessagePart | Gap)[];

export interface LongResponseOptions {
  /** Schedules the read of the next chunk; see `TimeBudget`. */
  readonly clock: Pick<Clock, "soon">;
  /**
   * The work queue for chunks. A response that has begun must not wait for a slot among the reads.
   */
  readonly workQueue: WorkQueue;
  /** The work queue of reads. A second queue for the same send buffer would starve. */
  readonly readQueue: WorkQueue;
}

/** The encoded response from `start` on, with its gaps between the bytes. */
export function withGaps(bytes: Uint8Array, gaps: readonly Gap[], start = 0): LongResponse {
  const response = gaps.flatMap((gap, i) => [
    bytes.subarray(gaps[i - 1]?.at ?? start, gap.at),
    gap,
  ]);
  return [...response, bytes.subarray(gaps.at(-1)!.at)];
}

/**
 * Sends the response in chunks, with backpressure from the client. A response that is too long for
 * the call is refused before any more of it is read.
 * @throws as `UnreadList.batches`
 */
export async function sendLongResponse(
  call: UnaryCall,
  response: LongResponse,
  options: LongResponseOptions,
): Promise<void> {
  let length = 0;
  for (const part of response) length += "unread" in part ? part.unread.listBytes : part.length;
  if (call.cancelled || call.refusesResponse?.(length) === true) return;
  const isWhole = length <= (call.wholeResponseBytesMax ?? 0);
  const chunked = isWhole ? undefined : call.respondInPieces?.(length);
  if (chunked === undefined) return sendWhole(call, response, options);
  const { clock, workQueue } = options;
  const pace = new Pace(chunked);
  const parts = partsOf(response, call);
  let mayGoOn: Promise<unknown> | undefined;
  const sendNext = (): void => {
    const part = pace.isOver ? undefined : parts.next().value;
    // Register for the drain now: the queue may drain before the loop continues.
    if (part === undefined) mayGoOn = undefined;
    else if (part.length > 0 && chunked.writePieces([part])) mayGoOn = turn(clock);
    else mayGoOn = Promise.all([pace.drained(), turn(clock)]);
  };
  try {
    // Sending the first part pins the revisions, so it can't wait. That part has no unread record.
    sendNext();
    while (mayGoOn !== undefined && !pace.isOver) {
      await mayGoOn;
      await pace.until(workQueue.run(call, sendNext));
    }
    if (!pace.isOver) chunked.end();
  } finally {
    // Unpins the revisions.
    parts.return();
  }
}

/**
 * Sends the response in one piece, for a call that needs it so. Waits for the send buffer like a
 * read.
 */
async function sendWhole(
  call: UnaryCall,
  response: LongResponse,
  { clock, readQueue }: LongResponseOptions,
): Promise<void> {
  const parts = partsOf(response, call);
  // Taking the first part pins the revisions.
  const read = [parts.next().value!];
  const readRemainder = async (): Promise<void> => {
    if (call.cancelled) return void parts.return();
    for (const part of parts) {
      read.push(part);
      await turn(clock);
      if (call.cancelled) return;
    }
    call.respondParts(read);
  };
  if (!call.defersLarge) return turn(clock).then(readRemainder);
  // Never marked as cancelled: the queue would drop the work, and its revisions would stay pinned.
  return readQueue.run({ peer: call.peer, cancelled: false }, readRemainder, call.peer.sendBuffer);
}

/**
 * Yields the response's parts. An empty part means that the consumer has deferred a large record.
 */
function* partsOf(
  response: LongResponse,
  consumer: ResponseConsumer,
): Generator<MessagePart, void, void> {
  const releases = response.flatMap((part) => ("unread" in part ? [part.unread.keep()] : []));
  try {
    for (const part of response) {
      if ("unread" in part) yield* sourcesOf(part, consumer);
      else if (part.length > 0) yield part;
    }
  } finally {
    for (const release of releases) release();
  }
}

/** The message's length was announced in advance, so the records must add up to it exactly. */
function* sourcesOf(
  { unread, tag }: Gap,
  consumer: ResponseConsumer,
): Generator<RecordsSource, void, void> {
  let left = unread.listBytes;
  for (const batch of unread.batches(consumer)) {
    const source = sourceOf(batch, tag);
    left -= source.length;
    assert(left >= 0, "records are no longer than their sizes say");
    yield source;
  }
  assert(left === 0, "records are no shorter than their sizes say");
}

/** Empties the batch, which the generators would otherwise keep alive while the response waits. */
function sourceOf(batch: RawKeyValue[], tag: number): RecordsSource {
  return new RecordsSource(batch.splice(0), tag);
}
