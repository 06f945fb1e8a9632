import type { ConnectionRoom, UnaryCall } from "@kvorum/grpc";
import { serverLimits } from "../../limits.js";
import { failWith } from "../call/guard.js";
import { roomOf } from "../response/read-admission.js";

/** Fetches a reply and queues it. A rejection fails the call. */
type Answer = () => Promise<void>;

/** The calls of one connection. */
interface Line {
  readonly room: ConnectionRoom;
  /** Oldest first; bounded by the connection's open streams. */
  readonly waiting: Map<UnaryCall, Answer>;
  underWay: number;
  awaitsRoom: boolean;
}

/**
 * Limits how many long replies each connection fetches at once, for example from the leader. Such a
 * reply enters the send buffer only later, so the buffer's backpressure misses those in flight.
 * `WorkQueue` doesn't fit here: work that waits for a leader would take the slots of all reads.
 */
export class ReplyFetchLimiter {
  readonly #lines = new WeakMap<ConnectionRoom, Line>();

  /**
   * Runs `answer` once the connection has a free slot and buffer space. Owns the call's `onCancel`.
   */
  run(call: UnaryCall, answer: Answer): void {
    const room = roomOf(call);
    if (room === undefined) {
      void answerOrFail(call, answer);
      return;
    }
    const line = this.#lines.get(room) ?? {
      room,
      waiting: new Map(),
      underWay: 0,
      awaitsRoom: false,
    };
    this.#lines.set(room, line);
    line.waiting.set(call, answer);
    call.onCancel = () => line.waiting.delete(call);
    void advance(line);
  }
}

async function advance(line: Line): Promise<void> {
  const { room, waiting } = line;
  while (waiting.size > 0 && line.underWay < serverLimits.fetchedRepliesMax && !line.awaitsRoom) {
    const [call, answer] = waiting.entries().next().value!;
    if (call.cancelled) waiting.delete(call);
    else if (room.isShort) {
      line.awaitsRoom = true;
      await new Promise<void>((resolve) => room.whenFree(resolve));
      line.awaitsRoom = false;
    } else {
      waiting.delete(call);
      line.underWay++;
      void answerOrFail(call, answer).then(() => {
        line.underWay--;
        return advance(line);
      });
    }
  }
}

function answerOrFail(call: UnaryCall, answer: Answer): Promise<void> {
  return answer().catch((error: unknown) => failWith(call, error));
}
