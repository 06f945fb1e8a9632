import type { Clock, LogIndex, Timer } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import type { Logger } from "../observe/logger.js";

export interface Stall {
  /** It applies nothing; otherwise too little. */
  readonly standsStill: boolean;
  /** A member that has applied less would be no better a leader. */
  readonly appliedMin: LogIndex;
}

export interface StallWatchOptions {
  readonly node: Pick<RawNode, "isLeader" | "appliedIndex" | "committedIndex">;
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long a committed entry may wait. */
  readonly stallMs: number;
  /** Called at each look from then on, while this member leads. */
  readonly onStall: (stall: Stall) => void;
}

/** Looks are counted, and not the time: a process that stood still has not tried yet. */
const LOOKS = 7;
/** A member keeps pace that has applied what was committed so many looks ago. */
const PACE_LOOKS = 2;
/** One that has applied nothing for so many stands still. */
const STILL_LOOKS = 5;
const WARNING_INTERVAL_MS = 60_000;

/**
 * Notices a member that does not apply what is committed, because its disk hangs or its engine is
 * slower than the others', and says so in the log. It fails its own clients. As the leader it also knows
 * no new lease, which is then neither renewed nor ended. Yet its heartbeats go on, so nobody would
 * replace it.
 */
export class StallWatch {
  readonly #options: StallWatchOptions;
  readonly #timer: Timer;
  /** Newest first. */
  readonly #looks: { readonly applied: LogIndex; readonly committed: LogIndex }[] = [];
  #warnsFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: StallWatchOptions) {
    this.#options = options;
    this.#timer = options.clock.every(options.stallMs / LOOKS, () => this.#look());
  }

  stop(): void {
    this.#timer.clear();
  }

  #look(): void {
    const { isLeader, appliedIndex: applied, committedIndex: committed } = this.#options.node;
    if (this.#looks.unshift({ applied, committed }) <= LOOKS) return;
    const oldest = this.#looks.pop()!;
    if (applied >= oldest.committed) return;
    this.#warn();
    if (!isLeader) return;
    const standsStill = applied === this.#looks[STILL_LOOKS]!.applied;
    const appliedMin = standsStill ? applied + 1 : this.#looks[PACE_LOOKS]!.committed;
    this.#options.onStall({ standsStill, appliedMin });
  }

  #warn(): void {
    const { node, clock, logger } = this.#options;
    if (clock.nowMs() < this.#warnsFromMs) return;
    this.#warnsFromMs = clock.nowMs() + WARNING_INTERVAL_MS;
    logger.warn("committed entries wait long to be applied", {
      "applied-index": node.appliedIndex,
      "commit-index": node.committedIndex,
    });
  }
}
