import type { MemberId } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import { electionTicksOf } from "../../../shared/timing.ts";

export interface FirstElectionOptions {
  readonly node: Pick<RawNode, "id" | "leader" | "tick" | "status">;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  /** Undefined for a member that is not connected. */
  readonly connectedSinceMs: (id: MemberId) => number | undefined;
}

/** Ticks never skipped, so that an existing leader can be heard. Source: etcd adjustTicks. */
const TICKS_LEFT = 2;

/**
 * `--initial-election-tick-advance`: a member that starts has no leader to wait for, so it skips most
 * of its first election time-out as soon as it reaches a quorum.
 */
export class FirstElection {
  readonly #options: FirstElectionOptions;
  #ticksToSkip: number;

  constructor(options: FirstElectionOptions) {
    this.#options = options;
    this.#ticksToSkip = electionTicksOf(options) - TICKS_LEFT;
  }

  /** Call after each tick of the core. */
  tick(): void {
    const { node } = this.#options;
    if (node.leader !== 0n) this.#ticksToSkip = 0;
    if (--this.#ticksToSkip <= 0 || !this.#reachesQuorum()) return;
    for (; this.#ticksToSkip > 0; this.#ticksToSkip--) node.tick();
  }

  #reachesQuorum(): boolean {
    const { node, connectedSinceMs } = this.#options;
    const { voters } = node.status().confState;
    const reached = voters.filter((id) => id === node.id || connectedSinceMs(id) !== undefined);
    return reached.length > voters.length / 2;
  }
}
