import type { Gap, RawBatch, ResponseConsumer } from "@kvorum/api";
import { type Clock, turn } from "@kvorum/base";
import type { MessagePart, UnaryCall } from "@kvorum/grpc";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { Pace } from "./pace.ts";

/** The parts of a response, in order. A gap stands for a list, which may still be in the store. */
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

/** The parts of a response whose lists are all read; undefined if one is not. */
export function readyParts(response: LongResponse): MessagePart[] | undefined {
  if (response.some((part) => "list" in part && part.list.readyBytes < part.list.listBytes))
    return undefined;
  return response.map((part) => ("list" in part ? part.list.takeReady() : part));
}

/**
 * Sends the response in chunks, with backpressure from the client. A response that is too long for
 * the call is refused before any more of it is read.
 * @throws as `RawList.batches`
 */
export async function sendLongResponse(
  call: UnaryCall,
  response: LongResponse,
  options: LongResponseOptions,
): Promise<void> {
  let length = 0;
  for (const part of response) length += "list" in part ? part.list.listBytes : part.length;
  if (call.cancelled || call.refusesResponse?.(length) === true) return;
  const isWhole = length <= (call.wholeResponseBytesMax ?? 0);
  const chunked = isWhole ? undefined : call.respondInPieces?.(length);
  if (chunked === undefined) return sendWhole(call, response, options);
  const { clock, workQueue } = options;
  const pace = new Pace(chunked);
  const parts = partsOf(response, call);
  let mayGoOn: Promise<unknown> | undefined;
  const sendNext = (): void => {
    const next = pace.isOver ? undefined : parts.next().value;
    // Register for the drain now: the queue may drain before the loop continues.
    if (next === undefined) mayGoOn = undefined;
    else if (next.length > 0 && chunked.writePieces(next)) mayGoOn = turn(clock);
    else mayGoOn = Promise.all([pace.drained(), turn(clock)]);
  };
  try {
    // Sending the first parts pins the revisions, so it can't wait. They need no read.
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
  // Taking the first parts pins the revisions.
  const read = parts.next().value!;
  const readRemainder = async (): Promise<void> => {
    if (call.cancelled) return void parts.return();
    for (const next of parts) {
      for (const part of next) read.push(part);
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
 * Yields the response's parts, and pauses before each read of the store. It yields no part if the
 * consumer has deferred a large record.
 */
function* partsOf(
  response: LongResponse,
  consumer: ResponseConsumer,
): Generator<MessagePart[], void, void> {
  const releases = response.flatMap((part) => ("list" in part ? [part.list.keep()] : []));
  const parts: MessagePart[] = [];
  try {
    for (const part of response) {
      if (!("list" in part)) {
        parts.push(part);
        continue;
      }
      const { list } = part;
      let left = list.listBytes - list.readyBytes;
      if (list.readyBytes > 0) parts.push(list.takeReady());
      for (let batches: Iterator<RawBatch, void> | undefined; left > 0;) {
        yield parts.splice(0);
        batches ??= list.batches(consumer);
        const batch = batches.next().value!;
        left -= batch.length;
        if (batch.length > 0) parts.push(batch);
      }
    }
    yield parts;
  } finally {
    for (const release of releases) release();
  }
}
