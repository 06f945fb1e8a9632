import { apiError } from "@kvorum/api";
import { type Clock, hexId, type MemberId, rethrowInvariant } from "@kvorum/base";
import type { Cluster } from "../cluster/cluster.js";
import type { LogFields, Logger } from "../observe/logger.js";
import type { Consensus } from "./consensus.js";
import type { Peers } from "./peers.js";

/** How often the outcome is looked at. */
const CHECK_MS = 10;

/** Between two tries to give way, or members that are all unfit would keep their cluster electing. */
const GIVE_WAY_INTERVAL_MS = 60_000;

export interface LeaderTransferOptions {
  readonly consensus: Consensus;
  readonly cluster: Cluster;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
  /** A transfer that takes longer has failed: the core gives it up then. */
  readonly electionTimeoutMs: number;
}

/** Hands leadership from this member to another. */
export class LeaderTransfer {
  readonly #options: LeaderTransferOptions;
  #givesWayFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaderTransferOptions) {
    this.#options = options;
  }

  /**
   * Resolves when `target` leads.
   * @throws ApiError notLeader | badLeaderTransferee | timeoutLeaderTransfer
   */
  async moveTo(target: MemberId): Promise<void> {
    const { consensus, cluster, clock, electionTimeoutMs } = this.#options;
    const { node } = consensus;
    if (!node.isLeader) throw apiError("notLeader");
    const member = cluster.member(target);
    if (member === undefined || member.isLearner) throw apiError("badLeaderTransferee");
    const deadlineMs = clock.nowMs() + electionTimeoutMs;
    node.transferLeader(target);
    consensus.wake();
    while (node.leader !== target) {
      if (clock.nowMs() >= deadlineMs) throw apiError("timeoutLeaderTransfer");
      await new Promise<void>((resolve) => {
        clock.after(CHECK_MS, resolve);
      });
    }
  }

  /** Before this member stops: to the voter that has been connected longest, if it leads at all. */
  async handOver(): Promise<void> {
    const { consensus, cluster, peers } = this.#options;
    if (!consensus.node.isLeader) return;
    let target: MemberId | undefined;
    let longestSinceMs = Number.POSITIVE_INFINITY;
    for (const { id } of cluster.voters()) {
      const sinceMs = peers.connectedSinceMs(id);
      if (sinceMs === undefined || sinceMs >= longestSinceMs) continue;
      target = id;
      longestSinceMs = sinceMs;
    }
    if (target !== undefined) await this.#tryMoveTo(target);
  }

  /**
   * When this leader can't do what only a leader does: to a voter that has all committed entries. This
   * member goes on, since the quorum may need it.
   * @param reason with `fields`, an error for the log
   */
  async giveWay(reason: string, fields: LogFields): Promise<void> {
    const { consensus, cluster, peers, clock, logger } = this.#options;
    const { node } = consensus;
    if (!node.isLeader || clock.nowMs() < this.#givesWayFromMs) return;
    this.#givesWayFromMs = clock.nowMs() + GIVE_WAY_INTERVAL_MS;
    const { progress } = node.status();
    const target = cluster.voters().find(({ id }) => {
      const isUpToDate = (progress.get(id)?.match ?? 0) >= node.committedIndex;
      return isUpToDate && peers.connectedSinceMs(id) !== undefined;
    })?.id;
    logger.error(reason, {
      ...fields,
      "transferee-member-id": target === undefined ? "none" : hexId(target),
    });
    if (target !== undefined) await this.#tryMoveTo(target);
  }

  async #tryMoveTo(target: MemberId): Promise<void> {
    await this.moveTo(target).catch((error: unknown) => {
      rethrowInvariant(error);
      this.#options.logger.warn("leadership transfer failed", { error: String(error) });
    });
  }
}
