// What a member does between its first entries and serving, if it has a note of a join.
import { ApiError } from "@kvorum/api";
import { pause } from "@kvorum/base";
import type { Cluster } from "../../../shared/cluster/cluster.ts";
import type { Consensus } from "../../consensus/consensus.ts";
import type { ReplicationOptions } from "../../replication-options.ts";
import { callerFor } from "../conf-changes.ts";
import type { Membership } from "../membership.ts";
import { joinTiming } from "./waiting.ts";

export interface JoinParts {
  readonly member: Pick<ReplicationOptions, "clock" | "phase" | "electionTimeoutMs">;
  readonly cluster: Cluster;
  readonly consensus: Pick<Consensus, "node" | "reads" | "requestTimeoutMs">;
  readonly membership: Membership;
  /** Aborted when the member stops. The functions then throw its reason. */
  readonly signal: AbortSignal;
}

/**
 * Resolves once this member is a voter. It has caught up when it can apply all that is committed
 * within an election time-out. That needs no help from the leader, which may be etcd.
 */
export async function promoteSelf(parts: JoinParts): Promise<void> {
  const { member, cluster, consensus, membership, signal } = parts;
  const { clock, phase, electionTimeoutMs } = member;
  const self = () => cluster.member(consensus.node.id);
  while (self()?.isLearner !== false) {
    signal.throwIfAborted();
    try {
      const startMs = clock.nowMs();
      await consensus.reads.catchUp();
      if (self()?.isLearner && clock.nowMs() - startMs <= electionTimeoutMs)
        return await membership.promoteSelf(callerFor(clock, consensus.requestTimeoutMs));
      phase.enter("promoting", "it is catching up with the leader");
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      phase.enter("promoting", error.message);
    }
    await pause(clock, joinTiming.retryMs, signal);
  }
}

/**
 * Resolves once most of a new cluster's listed members vote. If it served earlier, the loss of one
 * disk could lose acknowledged writes, and leave every listed member empty.
 * @param founderUrls a peer URL of each listed member; none if the cluster has served before
 */
export async function awaitFounders(
  { member, cluster, signal }: JoinParts,
  founderUrls: readonly string[],
): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const voting = cluster.voters().flatMap(({ peerUrls }) => peerUrls);
    const missing = founderUrls.filter((url) => !voting.includes(url));
    if (missing.length === 0 || missing.length < founderUrls.length / 2) return;
    member.phase.enter("awaitingFounders", `there is no voter at ${missing.join(", ")} yet`);
    await pause(member.clock, joinTiming.retryMs, signal);
  }
}
