import type { Clock, MemberId, Term, Timer } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import { FOUNDING_TERM } from "../../../data-dir/wal/records.ts";
import { electionTicksOf } from "../../../shared/timing.ts";

export interface FirstElectionOptions {
  readonly node: Pick<RawNode, "id" | "leader" | "term" | "tick" | "campaign" | "status">;
  readonly clock: Clock;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly preVote?: boolean;
  /** Undefined for a member that is not connected. */
  readonly connectedSinceMs: (id: MemberId) => number | undefined;
  /** Schedules the Ready loop. */
  readonly wake: () => void;
}

/** Ticks never skipped, so that an existing leader can be heard. Source: etcd adjustTicks. */
const TICKS_LEFT = 2;

/** How often in a heartbeat interval a restarted member checks whether its turn has come. */
const POLLS_PER_TICK = 10;

/**
 * `--initial-election-tick-advance`: a member that starts has no leader to wait for, so it shortens
 * its first election time-out as soon as it reaches a quorum.
 *
 * A restarted member holds a pre-vote at once, which fails if the others have a leader. The members
 * that reach each other take turns by their ids, one heartbeat interval each, so that they don't
 * split the vote. A new member, or one without pre-votes, skips most of its ticks, as in etcd. That
 * leaves a random wait of 2 to 11 ticks by default.
 */
export class FirstElection {
  readonly #options: FirstElectionOptions;
  #ticksToSkip = 0;
  #timer: Timer | undefined;
  /** The polls since the member has reached a quorum. */
  #polls = 0;

  constructor(options: FirstElectionOptions) {
    this.#options = options;
  }

  start(): void {
    const { node, preVote } = this.#options;
    const ticks = electionTicksOf(this.#options);
    if (preVote && node.term > FOUNDING_TERM) this.#poll(node.term, ticks * POLLS_PER_TICK);
    else this.#ticksToSkip = ticks - TICKS_LEFT;
  }

  /** Call after each tick of the core. */
  tick(): void {
    const { node } = this.#options;
    if (node.leader !== 0n) this.#ticksToSkip = 0;
    if (--this.#ticksToSkip <= 0 || this.#reachedQuorum() === undefined) return;
    for (; this.#ticksToSkip > 0; this.#ticksToSkip--) node.tick();
  }

  stop(): void {
    this.#timer?.clear();
  }

  /** Ends once a leader is known or an election has begun, and at the latest after `pollsLeft`. */
  #poll(term: Term, pollsLeft: number): void {
    const { node, clock, heartbeatIntervalMs, wake } = this.#options;
    this.#timer = clock.after(Math.ceil(heartbeatIntervalMs / POLLS_PER_TICK), () => {
      if (node.leader !== 0n || node.term !== term) return;
      if (pollsLeft > 1) this.#poll(term, pollsLeft - 1);
      const quorum = this.#reachedQuorum();
      if (!quorum?.includes(node.id)) return;
      const turn = quorum.filter((id) => id < node.id).length;
      if (this.#polls++ % (quorum.length * POLLS_PER_TICK) !== turn * POLLS_PER_TICK) return;
      node.campaign();
      wake();
    });
  }

  /** The voters that this member reaches, itself included; undefined if they are no quorum. */
  #reachedQuorum(): MemberId[] | undefined {
    const { node, connectedSinceMs } = this.#options;
    const { voters } = node.status().confState;
    const reached = voters.filter((id) => id === node.id || connectedSinceMs(id) !== undefined);
    return reached.length > voters.length / 2 ? reached : undefined;
  }
}
