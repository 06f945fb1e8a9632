import type { ConnectionRoom, UnaryCall } from "@kvorum/grpc";
import { serverLimits } from "../limits.js";
import { WaitingRoom } from "../waiting-room.js";
import { roomOf } from "./read-turns.js";

/**
 * Bounds the long replies that are being fetched for each connection, as from the leader. Such a reply
 * joins the connection's queue only later, so the room there says nothing of those under way.
 * `WorkTurns` does not serve here: work that waits for a leader would take the places of all reads.
 */
export class ReplyTurns {
  readonly #turns = new WeakMap<ConnectionRoom, WaitingRoom>();

  /**
   * Runs `answer` once the call's connection has a place and room, unless the caller has gone by then.
   * @param answer settles when the reply is queued; its rejection is passed on
   */
  run(call: UnaryCall, answer: () => Promise<void>): Promise<void> {
    const room = roomOf(call);
    if (room === undefined) return answer();
    const turns = this.#turns.get(room) ?? new WaitingRoom(serverLimits.fetchedRepliesMax);
    this.#turns.set(room, turns);
    return turns.run(async () => {
      while (room.isShort && !call.cancelled) await new Promise<void>((go) => room.whenFree(go));
      if (!call.cancelled) await answer();
    }, call);
  }
}
