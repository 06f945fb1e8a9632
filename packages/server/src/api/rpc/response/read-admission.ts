// Admission control for reads: when a read may begin, and when its response may enter the
// connection's send buffer.
import type { RawList, RawResponse } from "@kvorum/api";
import type { SendBufferState, UnaryCall } from "@kvorum/grpc";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { isLocal } from "../concurrency/local-client.ts";
import { failRead } from "./responder.ts";

/**
 * Runs a read through the work queue, with backpressure from the call's connection.
 * @param work as for `WorkQueue.runShortFirst`
 * @throws what `work` throws synchronously; a later error fails the call
 */
export function queueRead(
  call: UnaryCall,
  workQueue: WorkQueue,
  work: (isTrial: boolean) => void | Promise<void>,
): void {
  const done = workQueue.runShortFirst(call, work, sendBufferOf(call));
  if (done instanceof Promise) done.catch((error: unknown) => failRead(call, error));
}

/**
 * The send buffer of the call's connection. Undefined for local reads: their responses are not
 * buffered, and delaying a lock's read would hold up other clients.
 */
export function sendBufferOf(call: UnaryCall): SendBufferState | undefined {
  return isLocal(call) ? undefined : call.peer.sendBuffer;
}

/**
 * Whether the send buffer is too full even for one long value. Such a value may overtake lists that
 * are still to be read.
 */
export function isQueueFull(call: UnaryCall): boolean {
  const sendBuffer = sendBufferOf(call);
  return sendBuffer !== undefined && (sendBuffer.isFull ?? sendBuffer.isShort);
}

/**
 * Responds once the send buffer has space. Other responses may have filled it while this read took
 * several time slices. Few reads wait here, since no new ones begin while the buffer is full. The
 * read's revision stays pinned, as for a slow client.
 * @throws what `respond` throws synchronously; a later error fails the call
 */
export function respondWhenWritable(
  call: UnaryCall,
  response: RawResponse,
  respond: (response: RawResponse) => void,
): void {
  if (call.cancelled) return;
  const sendBuffer = sendBufferOf(call);
  if (!sendBuffer?.isShort) {
    respond(response);
    return;
  }
  const releases = listsOf(response).map((list) => list.keep());
  // Go through a promise: the transport is in the middle of sending when it calls back.
  new Promise<void>((resolve) => sendBuffer.whenFree(resolve))
    .then(() => respondWhenWritable(call, response, respond))
    .catch((error: unknown) => failRead(call, error))
    .finally(() => {
      for (const release of releases) release();
    });
}

function listsOf(response: RawResponse): RawList[] {
  if (response.kind === "txn") return response.responses.flatMap(listsOf);
  if (response.kind === "range") return [response.kvs];
  return response.unread === undefined ? [] : [response.unread];
}
