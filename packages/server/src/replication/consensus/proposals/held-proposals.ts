import type { MemberId } from "@kvorum/base";
import { type Message, MessageType, payloadBytes, type RawNode } from "@kvorum/raft";

export interface HeldProposalsOptions {
  readonly node: Pick<RawNode, "step" | "term" | "isLeader" | "isTransferring" | "mayNeedSnapshot">;
  /** See `Peers.isSnapshotAhead`. */
  readonly isSnapshotAhead: (id: MemberId) => boolean;
  /** Limit on the bytes of held entries. Further proposals are not held. */
  readonly bytesMax: number;
  /** How long proposals wait for a snapshot to be taken. */
  readonly ticksMax: number;
}

/** The proposals of one follower, in order. */
interface Held {
  readonly messages: Message[];
  readonly term: number;
  ticks: number;
}

/**
 * Holds followers' proposals at the leader while the follower would never learn their outcome:
 *
 * - During a leader transfer, when the core would drop them. If the transfer fails, the term
 *   continues and nothing tells of the loss. If it succeeds, the new term does (`SentProposals`).
 * - Until the snapshot that the follower may need is taken. A follower responds to a write when it
 *   applies the entry, and never sees one that is part of the snapshot.
 */
export class HeldProposals {
  readonly #options: HeldProposalsOptions;
  readonly #held = new Map<MemberId, Held>();
  #bytes = 0;

  constructor(options: HeldProposalsOptions) {
    this.#options = options;
  }

  /** @returns whether the message is held; if so, its bytes must not change */
  holds(message: Message): boolean {
    if (message.type !== MessageType.Prop) return false;
    const { node, bytesMax } = this.#options;
    const { from } = message;
    // This message must not overtake held ones that are now due.
    this.release();
    if (this.#bytes >= bytesMax) return false;
    if (!node.isTransferring && !this.#awaitsSnapshot(from)) return false;
    const held = this.#held.get(from) ?? { messages: [], term: node.term, ticks: 0 };
    this.#held.set(from, held);
    held.messages.push(message);
    this.#bytes += payloadBytes(message.entries);
    return true;
  }

  /** Call after each tick of the core, because a tick may abort the transfer. */
  tick(): void {
    for (const held of this.#held.values()) held.ticks++;
    this.release();
  }

  /**
   * Passes on the proposals that no longer need to wait. Those of an ended term are dropped, since
   * the follower may have proposed them again.
   */
  release(): void {
    const { node, ticksMax } = this.#options;
    if (this.#held.size === 0) return;
    for (const [from, { messages, term, ticks }] of this.#held) {
      const isCurrent = node.isLeader && node.term === term;
      const waits = node.isTransferring || (ticks < ticksMax && this.#awaitsSnapshot(from));
      if (isCurrent && waits) continue;
      this.#held.delete(from);
      for (const message of messages) {
        this.#bytes -= payloadBytes(message.entries);
        if (isCurrent) node.step(message);
      }
    }
  }

  #awaitsSnapshot(id: MemberId): boolean {
    const { node, isSnapshotAhead } = this.#options;
    return node.mayNeedSnapshot(id) && isSnapshotAhead(id);
  }
}
