import type { MemberId } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";

type Follower = Pick<RawNode, "id" | "leader" | "takeOver">;

/** Ticks between two voters' attempts: enough for an election if a round trip takes one tick. */
const STAGGER_TICKS = 3;

/**
 * Replaces a leader that was removed from the cluster without waiting for the election time-out. The
 * voters try in the order of their ids, since the first may lack entries or be down.
 */
export class Succession {
  readonly #node: Follower;
  #due: { readonly removed: MemberId; ticks: number } | undefined;

  constructor(node: Follower) {
    this.#node = node;
  }

  /** @param voters the remaining voters */
  memberRemoved(removed: MemberId, voters: readonly MemberId[]): void {
    const { id, leader } = this.#node;
    if (removed !== leader || !voters.includes(id)) return;
    // A removed etcd leader keeps running for a second. With only one voter left, it assumes that
    // it is that voter, and would serve reads without asking anybody.
    if (voters.length === 1) return;
    const before = voters.filter((voter) => voter < id).length;
    this.#due = { removed, ticks: 1 + before * STAGGER_TICKS };
  }

  tick(): void {
    const due = this.#due;
    if (due === undefined || --due.ticks > 0) return;
    this.#due = undefined;
    const { leader } = this.#node;
    if (leader === due.removed || leader === 0n) this.#node.takeOver();
  }
}
