import { etcdserverpb, ProposalField } from "@kvorum/api";
import type { MainRevision, MemberId } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import { AutoCompactor } from "../../operations/compaction/auto-compactor.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { LeaderTransfer } from "../../replication/consensus/leadership/leader-transfer.ts";
import { type Stall, StallWatch } from "../../replication/consensus/leadership/stall-watch.ts";
import { proposeOnce } from "../../replication/consensus/proposals/propose-once.ts";
import { CorruptionMonitor } from "../../replication/consistency/corruption-monitor.ts";
import { askPeerHashes } from "../../replication/consistency/peer-hashes.ts";
import { LeaseCheckpointer } from "../../replication/lease/lease-checkpointer.ts";
import { LeaseExpirer, type LeaseExpiry } from "../../replication/lease/lease-expirer.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";

export interface LeaderDutiesOptions {
  readonly id: MemberId;
  readonly member: MemberOptions;
  readonly opened: OpenedStore;
  readonly cluster: Cluster;
  readonly consensus: Consensus;
  readonly transfer: LeaderTransfer;
  /** Whether a member is of another history. Its hash would raise an alarm in a healthy cluster. */
  readonly isRefused: (id: MemberId) => boolean;
  /** See `ApplyLoop.isEntryUnfinished`. */
  readonly isEntryUnfinished: () => boolean;
  readonly onLeaseExpiry: (expiry: LeaseExpiry) => void;
}

/** The periodic jobs that run on whichever member leads. */
export interface LeaderDuties {
  readonly expirer: LeaseExpirer;
  stop(): void;
}

/** Starts the duties. Each checks for itself whether this member is the leader. */
export function wireLeaderDuties(options: LeaderDutiesOptions): LeaderDuties {
  const { id, member, opened, cluster, consensus } = options;
  const { clock, logger, peerClient } = member;
  const { proposer, node } = consensus;
  const expirer = new LeaseExpirer({
    proposer,
    clock,
    opened,
    node,
    onExpiry: options.onLeaseExpiry,
  });
  const checkpointer =
    member.leaseCheckpoints === undefined
      ? undefined
      : new LeaseCheckpointer({ proposer, clock, opened });
  const compactor = wireAutoCompactor(options);
  const corruption = new CorruptionMonitor({
    id,
    member,
    opened,
    consensus,
    askPeers: askPeerHashes({
      id,
      clusterId: cluster.id,
      peerClient,
      logger,
      members: () => cluster.members().filter((each) => !options.isRefused(each.id)),
      timeoutMs: consensus.requestTimeoutMs,
    }),
  });
  const stalls = wireStallWatch(options);
  return {
    expirer,
    stop() {
      stalls.stop();
      expirer.stop();
      checkpointer?.stop();
      compactor?.stop();
      corruption.stop();
    },
  };
}

function wireStallWatch(options: LeaderDutiesOptions): StallWatch {
  const { member, consensus, transfer, isEntryUnfinished } = options;
  const { clock, logger } = member;
  const { node, requestTimeoutMs: stallMs } = consensus;
  const onStall = ({ standsStill, appliedMin }: Stall): void => {
    // If all members are equally slow, this one is not to blame.
    if (!standsStill && transfer.successor(appliedMin) === undefined) return;
    const fields = { "applied-index": node.appliedIndex, "commit-index": node.committedIndex };
    const reason = standsStill
      ? "this leader applies no entries; its disk may hang"
      : "this leader applies entries too slowly; its disk or its engine can't keep pace";
    transfer.yieldLeadership(reason, fields, appliedMin).catch(member.onFault);
  };
  return new StallWatch({ node, clock, logger, stallMs, isEntryUnfinished, onStall });
}

function wireAutoCompactor(options: LeaderDutiesOptions): AutoCompactor | undefined {
  const { member, opened, consensus } = options;
  const { clock, logger, autoCompaction: auto } = member;
  if (auto === undefined || auto.mode === "off" || auto.mode === "space") return undefined;
  return new AutoCompactor({
    auto,
    clock,
    logger,
    mayCompact: () => consensus.node.isLeader,
    currentRevision: () => opened.store.currentRevision,
    compact: (revision) => proposeCompaction(consensus, revision),
  });
}

/** Resolves when the compaction has begun on this member. @throws ApiError */
export async function proposeCompaction(consensus: Consensus, revision: MainRevision) {
  const request = etcdserverpb.CompactionRequest.encode({ revision, physical: false }).finish();
  await proposeOnce(consensus.proposer, ProposalField.compaction, request);
}
