import { apiError } from "@kvorum/api";
import {
  type Clock,
  hexId,
  type LogIndex,
  type MemberId,
  pause,
  rethrowInvariant,
} from "@kvorum/base";
import type { Cluster } from "../../../shared/cluster/cluster.ts";
import type { LogFields, Logger } from "../../../shared/observe/logger.ts";
import type { Consensus } from "../consensus.ts";
import type { Peers } from "../peers.ts";

/** How often the transfer's outcome is polled. */
const CHECK_MS = 10;

/** How long a stopping leader follows its successor. Source: etcd polls a transfer once a tick. */
const FOLLOW_MS = 100;

/** Spaces out `yieldLeadership` attempts, or a cluster of unfit members would keep electing. */
const YIELD_INTERVAL_MS = 60_000;

/**
 * How many election time-outs a client waits. The core aborts a transfer after one, but a target
 * that was told to campaign may still take over. With the defaults, a failure is reported within
 * etcdctl's five seconds.
 */
const CLIENT_TIMEOUTS = 4;

export interface LeaderTransferOptions {
  readonly consensus: Consensus;
  readonly cluster: Cluster;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The core aborts a transfer after this time. */
  readonly electionTimeoutMs: number;
}

interface Voter {
  readonly id: MemberId;
  /** It has the log up to here. */
  readonly match: LogIndex;
  /** Assumed to equal `match` if the voter does not report it. */
  readonly applied: LogIndex;
  /** It has responded to no heartbeat for half an election time-out. */
  readonly isSilent: boolean;
  /** When its connection began, on the clock's `nowMs`. */
  readonly sinceMs: number;
}

/** Hands leadership from this member to another. */
export class LeaderTransfer {
  readonly #options: LeaderTransferOptions;
  #yieldsFromMs = Number.NEGATIVE_INFINITY;
  /** The earliest time to log again that there is no successor. */
  #complainsFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaderTransferOptions) {
    this.#options = options;
  }

  /**
   * Resolves when `target` leads.
   * @throws ApiError notLeader | badLeaderTransferee | timeoutLeaderTransfer
   */
  moveTo(target: MemberId): Promise<void> {
    const { node } = this.#options.consensus;
    return this.#transfer(target, this.#deadlineMs(CLIENT_TIMEOUTS), () => node.leader === target);
  }

  /**
   * Call it before Raft stops. A leader hands over at once, since it no longer does its duties. It
   * then follows its successor for a moment, whose first commits may need it for a quorum.
   * @param lastWork the member takes part in Raft until this ends, such as the backup's last upload
   */
  async stepDown(lastWork: Promise<void> | undefined): Promise<void> {
    const { consensus, clock } = this.#options;
    const { node } = consensus;
    const { term, isLeader } = node;
    await Promise.all([this.handOver(), lastWork]);
    // It may have been elected meanwhile, as when its successor stops too.
    if (node.term !== term) await this.handOver();
    if (isLeader && !node.isLeader) await pause(clock, FOLLOW_MS);
  }

  /**
   * If this member is the leader, transfers leadership to the fittest voter, or to
   * the next if that one is stopping, too.
   */
  async handOver(): Promise<void> {
    const tried = new Set<MemberId>();
    const deadlineMs = this.#deadlineMs(1);
    while (this.#options.consensus.node.isLeader) {
      const fittest = this.#voters().find(({ id }) => !tried.has(id));
      if (fittest === undefined) return;
      tried.add(fittest.id);
      await this.#tryMoveTo(fittest.id, deadlineMs);
      if (!this.#hasLeft(fittest.id)) return;
    }
  }

  /**
   * Transfers leadership to the `successor` when this member can't do a leader's duties. The member
   * keeps running, since the quorum may need it.
   * @param reason logged as an error, with `fields`
   */
  async yieldLeadership(
    reason: string,
    fields: LogFields,
    appliedMin: LogIndex = 0,
  ): Promise<void> {
    const { consensus, clock, logger } = this.#options;
    const nowMs = clock.nowMs();
    if (!consensus.node.isLeader || nowMs < this.#yieldsFromMs) return;
    const target = this.successor(appliedMin);
    if (target === undefined && nowMs < this.#complainsFromMs) return;
    this.#complainsFromMs = nowMs + YIELD_INTERVAL_MS;
    logger.error(reason, {
      ...fields,
      "transferee-member-id": target === undefined ? "none" : hexId(target),
    });
    if (target === undefined) return;
    this.#yieldsFromMs = nowMs + YIELD_INTERVAL_MS;
    await this.#tryMoveTo(target, this.#deadlineMs(1));
  }

  /** The fittest voter that has all committed entries and has applied `appliedMin`, if there is one. */
  successor(appliedMin: LogIndex): MemberId | undefined {
    const { committedIndex } = this.#options.consensus.node;
    return this.#voters().find(
      ({ match, applied }) => match >= committedIndex && applied >= appliedMin,
    )?.id;
  }

  /**
   * The connected voters, fittest first. etcd picks by connection age alone, but the oldest
   * connection may belong to a member that is frozen or far behind.
   */
  #voters(): Voter[] {
    const { consensus, cluster, peers, clock, electionTimeoutMs } = this.#options;
    const { progress } = consensus.node.status();
    const voters = cluster.voters().flatMap(({ id }) => {
      const sinceMs = peers.connectedSinceMs(id);
      if (sinceMs === undefined) return [];
      const match = progress.get(id)?.match ?? 0;
      const report = consensus.reports.of(id);
      const isSilent = report === undefined || clock.nowMs() - report.atMs > electionTimeoutMs / 2;
      return [{ id, sinceMs, match, isSilent, applied: report?.applied ?? match }];
    });
    return voters.sort(
      (a, b) =>
        Number(a.isSilent) - Number(b.isSilent) || b.applied - a.applied || a.sinceMs - b.sinceMs,
    );
  }

  #hasLeft(id: MemberId): boolean {
    return this.#options.peers.connectedSinceMs(id) === undefined;
  }

  /** Ends when any other member leads, or `target` has left without campaigning. */
  async #tryMoveTo(target: MemberId, deadlineMs: number): Promise<void> {
    const { consensus, logger } = this.#options;
    const { node } = consensus;
    const isOver = () => (node.isLeader ? this.#hasLeft(target) : node.leader !== 0n);
    await this.#transfer(target, deadlineMs, isOver).catch((error: unknown) => {
      rethrowInvariant(error);
      // An election takes two syncs in a row, which can outlast the deadline on a slow disk.
      if (node.isLeader) logger.warn("leadership transfer failed", { error: String(error) });
      else logger.warn("gave up leadership, but no successor is elected yet");
    });
  }

  #deadlineMs(electionTimeouts: number): number {
    const { clock, electionTimeoutMs } = this.#options;
    return clock.nowMs() + electionTimeouts * electionTimeoutMs;
  }

  async #transfer(target: MemberId, deadlineMs: number, isOver: () => boolean): Promise<void> {
    const { consensus, cluster, clock } = this.#options;
    const { node } = consensus;
    if (!node.isLeader) throw apiError("notLeader");
    const member = cluster.member(target);
    if (member === undefined || member.isLearner) throw apiError("badLeaderTransferee");
    node.transferLeader(target);
    consensus.wake();
    while (!isOver()) {
      if (clock.nowMs() >= deadlineMs) throw apiError("timeoutLeaderTransfer");
      await pause(clock, CHECK_MS);
    }
  }
}
