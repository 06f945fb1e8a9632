import { BackendError, type EngineCounters } from "@kvorum/backends";
import { messageOf, withoutRemedy } from "@kvorum/base";
import { type ClientMemory, HOLDINGS } from "../../shared/admission/client-memory.ts";
import { etcdVersion } from "../../shared/config/version.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { NodeFacts } from "../../shared/observe/metrics.ts";
import type { NodeStats } from "../../shared/observe/node-stats.ts";
import type { BudgetUse } from "../../shared/observe/resource-metrics.ts";
import type { Member } from "../member/member.ts";
import { alarmName } from "../member/member-status.ts";
import type { MemoryBudgets } from "./memory-budgets.ts";

const flag = (value: boolean) => (value ? 1 : 0);

/** The single numbers of the metrics, from the counters of the member's parts. */
export function statsOf(member: Member): NodeStats {
  const { consensus, store: opened, grpc, gateway, quota } = member;
  const { node, proposer, reads } = consensus;
  const store = opened.store.stat();
  const size = opened.buffered.stat();
  const watch = opened.watchHub.counters;
  const leases = opened.lessor.counters;
  const proposals = proposer.stat();
  const [transport, json] = [grpc.stat(), gateway.stat()];
  const counts = member.counts();
  const defragmentation = member.maintenance.defragmentProgress;
  const lastRepair = member.repairs.at(-1);
  return {
    authRevision: opened.auth.revision,
    leasesGranted: leases.granted,
    leasesRenewed: leases.renewed,
    leasesRevoked: leases.revoked,
    leasesExpired: counts.expiredLeases,
    compactRevision: store.compactRevision,
    currentRevision: store.currentRevision,
    committedRevision: store.committedRevision,
    cacheHits: store.cacheHits,
    cacheMisses: store.cacheMisses,
    compactedKeys: store.compactedRecords,
    lastCompactionSeconds: Math.floor(store.lastCompactionMs / 1000),
    putBytes: store.putBytes,
    events: watch.eventsSent,
    keys: store.keys,
    pendingEvents: watch.pendingEvents,
    slowWatchers: watch.slowWatchers,
    watchStreams: watch.streams,
    watchers: watch.watchers,
    defragsInflight: flag(member.maintenance.isDefragmenting),
    ...(defragmentation && {
      defragDoneBytes: defragmentation.doneBytes,
      defragTotalBytes: defragmentation.totalBytes,
    }),
    walWriteBytes: counts.walWriteBytes,
    dbSizeBytes: size.sizeBytes,
    dbSizeInUseBytes: size.sizeInUseBytes,
    deletes: store.deletes,
    puts: store.puts,
    ranges: store.ranges,
    txns: store.txns,
    clientReceivedBytes: transport.receivedBytes + json.receivedBytes,
    clientSentBytes: transport.sentBytes + json.sentBytes,
    hasLeader: flag(node.leader !== 0n),
    isLeader: flag(node.isLeader),
    isLearner: flag(node.isLearner),
    leaderChanges: counts.leaderChanges,
    heartbeatSendFailures: counts.lateHeartbeats,
    learnerPromotions: counts.learnerPromotions,
    proposalsApplied: member.applyLoop.appliedIndex,
    proposalsCommitted: node.committedIndex,
    proposalsFailed: proposals.failed,
    proposalsPending: proposals.pending,
    quotaBytes: quota.quotaBytes,
    readIndexesFailed: reads.failedRounds,
    readIndexesSlow: reads.slowRounds,
    slowApplies: counts.slowApplies,
    snapshotApplies: counts.snapshotsInstalling,
    isCorrupt: flag(member.corruption !== undefined),
    ...(counts.lastScrubMs !== undefined && { lastScrubSeconds: counts.lastScrubMs / 1000 }),
    refusedPeers: counts.refusedPeers,
    otherClusters: new Set(member.peerCheck.strangers.recent().map((one) => one.clusterId)).size,
    divergedPeers: counts.divergedPeers,
    repairs: member.repairs.length,
    ...(lastRepair && { lastRepairSeconds: lastRepair.timeMs / 1000 }),
  };
}

/** How much of each memory budget is in use. `txn_lists` is per request, and so has no line. */
export function budgetUseOf(
  member: Member,
  budgets: MemoryBudgets,
  clients: ClientMemory,
): BudgetUse[] {
  const { store, buffered, auth } = member.store;
  const transport = member.grpc.usedBytes();
  const rows: readonly (readonly [string, number, number])[] = [
    ["value_cache", store.cachedBytes, budgets.value_cache],
    ["write_buffer", buffered.bufferedBytes, budgets.write_buffer],
    ["proposals", member.consensus.proposer.queuedRequestBytes, budgets.proposals],
    ["responses", transport.responses, budgets.responses],
    ["uploads", transport.uploads, budgets.uploads],
    ["json_uploads", member.gateway.uploadBytes, budgets.uploads],
    ["socket_backlog", transport.socketBacklog, budgets.socket_backlog],
    ["requests", transport.requests, budgets.requests],
    ...HOLDINGS.map((kind) => [kind, clients.usedBytes(kind), clients.limitBytes(kind)] as const),
    ["auth", auth.records.heapBytes, budgets.auth],
  ];
  return rows.map(([name, usedBytes, limitBytes]) => ({ name, usedBytes, limitBytes }));
}

/** An engine that can't tell its counters must not cost the member all its other metrics. */
export function engineCountersOf({ store }: Member, logger: Logger): EngineCounters | undefined {
  try {
    return store.backend.counters?.();
  } catch (error) {
    // A store is closed for a moment while a leader's snapshot replaces it.
    if (error instanceof BackendError && error.code === "CLOSED") return undefined;
    logger.warn("failed to read the storage engine's counters", { error: messageOf(error) });
    return undefined;
  }
}

/** What the metrics say in words; before the member has started, only the versions. */
export function factsOf(
  member: Member | undefined,
  { engine, repairing }: Pick<NodeFacts, "engine" | "repairing">,
): NodeFacts {
  const version = member?.cluster.version ?? "";
  return {
    serverVersion: etcdVersion,
    runtimeVersion: process.version,
    engine,
    memberId: member?.id.toString(16),
    clusterVersion: version === "" ? undefined : version.replace(/\.0$/, ""),
    clusterId: member?.cluster.id.toString(16),
    peers: member?.cluster.members().filter(({ id }) => id !== member.id),
    corruption: member?.corruption && withoutRemedy(member.corruption),
    repairing,
    limits: member?.limits?.report(),
    lastRepair: member?.repairs.at(-1),
    alarms: member?.store.alarms
      .list()
      .map(({ alarm, memberID }) => ({ type: alarmName(alarm), memberId: memberID.toString(16) })),
  };
}
