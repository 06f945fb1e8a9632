import type { raftinternalpb } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import { etcdVersion } from "../../shared/config/version.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { Peers } from "../consensus/peers.ts";
import type { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import { proposeInternal } from "../consensus/proposals/propose-once.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { ConfChanges } from "./conf-changes.ts";
import { Downgrades } from "./downgrades.ts";
import { Membership } from "./membership.ts";
import { Publisher } from "./publisher.ts";
import type { ClusterHealth } from "./reconfiguration.ts";
import { VersionMonitor } from "./version-monitor.ts";

/** A member must have been connected this long to count. Source: etcd HealthInterval. */
const HEALTH_INTERVAL_MS = 5_000;

export interface MembershipWiring {
  readonly member: ReplicationOptions;
  readonly id: MemberId;
  readonly cluster: Cluster;
  readonly consensus: Consensus;
  readonly ids: ProposalIds;
  readonly peers: Peers;
  readonly storageVersion: () => string;
  readonly setStorageVersion: (version: string) => void;
}

/** What changes and watches over the cluster's membership and versions. */
export interface MembershipParts {
  readonly changes: ConfChanges;
  readonly membership: Membership;
  readonly publisher: Publisher;
  readonly versions: VersionMonitor;
  readonly downgrades: Downgrades;
  readonly health: () => ClusterHealth;
  /** Proposes a request of the member's own, once. @throws ApiError */
  readonly propose: (request: Partial<raftinternalpb.InternalRaftRequest>) => Promise<unknown>;
}

/** Creates the membership parts. The version monitor and the downgrades start their timers. */
export function wireMembership(wiring: MembershipWiring): MembershipParts {
  const { member, id, cluster, consensus, ids, peers } = wiring;
  const { clock, logger } = member;
  const { node, proposer } = consensus;
  const { requestTimeoutMs } = consensus;
  const changes = new ConfChanges({
    node,
    ids,
    clock,
    timeoutMs: requestTimeoutMs,
    wake: () => consensus.wake(),
  });
  const publisher = new Publisher({ proposer, ids, clock });
  const connectedFor = (other: MemberId): number => {
    if (other === id) return Number.POSITIVE_INFINITY;
    const since = peers.connectedSinceMs(other);
    return since === undefined ? -1 : clock.nowMs() - since;
  };
  const health = (): ClusterHealth => ({
    members: cluster.members(),
    isConnected: (other) => connectedFor(other) >= HEALTH_INTERVAL_MS,
    isActive: (other) => connectedFor(other) >= 0,
  });
  const propose: MembershipParts["propose"] = (request) =>
    proposeInternal({ proposer, ids }, request);
  const membership = new Membership({
    cluster,
    changes,
    node,
    clock,
    logger,
    requestTimeoutMs,
    isStrict: member.strictReconfigCheck,
    health,
    onPromotionFailed: (reason) => member.metrics.labelled.promoteFailures.cell(reason).value++,
    promoteAtLeader: (other, token) => peers.promoteAtLeader(other, token),
  });
  const shared = {
    cluster,
    clock,
    logger,
    isLeader: () => node.isLeader,
    serverVersionOf: async (other: ClusterMember) =>
      other.id === id ? etcdVersion : await peers.serverVersionOf(other),
  };
  const downgrades = new Downgrades({
    ...shared,
    catchUp: () => consensus.reads.catchUp(),
    propose: async ({ enabled, targetVersion: ver }) => {
      await propose({ downgradeInfoSet: { enabled, ver } });
    },
    checkIntervalMs: member.downgradeCheckIntervalMs ?? 0,
  });
  const versions = new VersionMonitor({
    ...shared,
    setClusterVersion: (version) => publisher.setClusterVersion(version, shared.isLeader),
    storageVersion: wiring.storageVersion,
    setStorageVersion: wiring.setStorageVersion,
  });
  return { changes, membership, publisher, versions, downgrades, health, propose };
}
