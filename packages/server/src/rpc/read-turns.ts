// When a read may begin, and when its reply may join those that wait for the client.
import type { RawResponse, UnreadList } from "@kvorum/api";
import type { ConnectionRoom, UnaryCall } from "@kvorum/grpc";
import type { WorkTurns } from "../work-turns.js";
import { isLocal } from "./local-client.js";
import { failRead } from "./reply.js";

/**
 * @param work as for `WorkTurns.runShortFirst`
 * @throws what `work` throws at once; what it throws later fails the call
 */
export function readInTurn(
  call: UnaryCall,
  turns: WorkTurns,
  work: (isTrial: boolean) => void | Promise<void>,
): void {
  const done = turns.runShortFirst(call, work, roomOf(call));
  if (done instanceof Promise) done.catch((error: unknown) => failRead(call, error));
}

/**
 * Undefined for local reads: their replies join no queue, and delaying a lock's read would hold up
 * other clients.
 */
export function roomOf(call: UnaryCall): ConnectionRoom | undefined {
  return isLocal(call) ? undefined : call.peer.room;
}

/** Whether even one long value has to wait. It passes the lists that are still to be read. */
export function isQueueFull(call: UnaryCall): boolean {
  const room = roomOf(call);
  return room !== undefined && (room.isFull ?? room.isShort);
}

/**
 * Answers once the reply queue has room: other replies may have filled it while this read took
 * several turns. Few reads wait here, since no new ones begin while the queue is full. The read's
 * revision is retained as it is for a slow client.
 * @throws what `answer` throws at once; what it throws later fails the call
 */
export function answerWithRoom(
  call: UnaryCall,
  response: RawResponse,
  answer: (response: RawResponse) => void,
): void {
  if (call.cancelled) return;
  const room = roomOf(call);
  if (!room?.isShort) {
    answer(response);
    return;
  }
  const releases = unreadOf(response).map((unread) => unread.keep());
  // Go through a promise: the transport is in the middle of sending when it calls back.
  new Promise<void>((resolve) => room.whenFree(resolve))
    .then(() => answerWithRoom(call, response, answer))
    .catch((error: unknown) => failRead(call, error))
    .finally(() => {
      for (const release of releases) release();
    });
}

function unreadOf(response: RawResponse): UnreadList[] {
  if (response.kind === "txn") return response.responses.flatMap(unreadOf);
  return response.unread === undefined ? [] : [response.unread];
}
