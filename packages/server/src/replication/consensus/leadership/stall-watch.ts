import type { Clock, LogIndex, Timer } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import type { Logger } from "../../../shared/observe/logger.ts";

export interface Stall {
  /** True if the member applies nothing; false if it is merely too slow. */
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
  /** Whether the member is working on an entry that takes several time slices. */
  readonly isEntryUnfinished: () => boolean;
  /** Called at every check during a stall, while this member leads. */
  readonly onStall: (stall: Stall) => void;
}

/** Checks per `stallMs`. They are counted, not timed: a paused process had no chance to apply. */
const CHECKS = 7;
/** A member is keeping pace if it has applied what was committed this many checks ago. */
const PACE_CHECKS = 2;
/** A member stands still if it has applied nothing for this many checks. */
const STILL_CHECKS = 5;
/**
 * This many checks in a row are skipped while long entries are applied: about a minute. Source: a
 * write transaction that sorts a million keys by value takes up to ten seconds.
 */
const SKIPPED_CHECKS_MAX = 8 * CHECKS;
const WARNING_INTERVAL_MS = 60_000;

/**
 * Detects and logs that this member is not applying committed entries, because its disk hangs or
 * its engine is slower than the others'. Its own clients' requests then fail. A stalled leader also
 * doesn't see new leases, so they are neither renewed nor expired. Yet it keeps sending heartbeats,
 * so no other member would replace it.
 */
export class StallWatch {
  readonly #options: StallWatchOptions;
  readonly #timer: Timer;
  /** Newest first. */
  readonly #checks: { readonly applied: LogIndex; readonly committed: LogIndex }[] = [];
  #unfinishedChecks = 0;
  #warnsFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: StallWatchOptions) {
    this.#options = options;
    this.#timer = options.clock.every(options.stallMs / CHECKS, () => this.#check());
  }

  stop(): void {
    this.#timer.clear();
  }

  #check(): void {
    this.#unfinishedChecks = this.#options.isEntryUnfinished() ? this.#unfinishedChecks + 1 : 0;
    if (this.#unfinishedChecks > 0 && this.#unfinishedChecks <= SKIPPED_CHECKS_MAX) return;
    const { isLeader, appliedIndex: applied, committedIndex: committed } = this.#options.node;
    if (this.#checks.unshift({ applied, committed }) <= CHECKS) return;
    const oldest = this.#checks.pop()!;
    if (applied >= oldest.committed) return;
    this.#warn();
    if (!isLeader) return;
    const standsStill = applied === this.#checks[STILL_CHECKS]!.applied;
    const appliedMin = standsStill ? applied + 1 : this.#checks[PACE_CHECKS]!.committed;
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
