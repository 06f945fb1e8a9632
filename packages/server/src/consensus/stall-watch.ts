import type { Clock, LogIndex, Timer } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";

export interface StallWatchOptions {
  readonly node: Pick<RawNode, "isLeader" | "appliedIndex" | "committedIndex">;
  readonly clock: Clock;
  /** How long nothing may be applied. */
  readonly stallMs: number;
  /** Called at each look from then on. */
  readonly onStall: () => void;
}

/** Looks are counted, and not the time: a process that stood still has not tried yet. */
const LOOKS = 7;

/**
 * Notices a leader that applies nothing of what is committed, because its disk or its engine hangs. Its
 * heartbeats go on, and the others make a quorum without it, so nobody would replace it. But it fails
 * its own clients, and no lease of the cluster expires.
 */
export class StallWatch {
  readonly #options: StallWatchOptions;
  readonly #timer: Timer;
  /** Where it stood at the last look, if entries waited then. */
  #waitingAt: LogIndex | undefined;
  #looks = 0;

  constructor(options: StallWatchOptions) {
    this.#options = options;
    this.#timer = options.clock.every(options.stallMs / LOOKS, () => this.#look());
  }

  stop(): void {
    this.#timer.clear();
  }

  #look(): void {
    const { isLeader, appliedIndex, committedIndex } = this.#options.node;
    const isWaiting = isLeader && appliedIndex < committedIndex;
    this.#looks = isWaiting && appliedIndex === this.#waitingAt ? this.#looks + 1 : 0;
    this.#waitingAt = isWaiting ? appliedIndex : undefined;
    if (this.#looks >= LOOKS) this.#options.onStall();
  }
}
