import { randomInt } from "node:crypto";
import type { Engine } from "@kvorum/backends";
import { createPrng, messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { MemberOptions } from "../../boot/member-options.ts";
import { PeerClient } from "../../replication/peer/peer-client.ts";
import type { Config } from "../../shared/config/config.ts";
import { hrefsOf, usesTls } from "../../shared/config/listen-url.ts";
import { clusterTokenOf, initialClusterOf } from "../../shared/discovery/initial-cluster-of.ts";
import { nodeDns } from "../../shared/discovery/node-dns.ts";
import { serverLimits } from "../../shared/limits.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { createDialTls, type DialTls } from "../../shared/tls/dial-tls.ts";
import { readConfiguredFile } from "../../shared/tls/watched-files.ts";
import { readTokenSpec, type TokenSpec } from "../../state-machine/auth/tokens/token-spec.ts";
import { memoryBudgetsOf, memoryCountsOf, sharedMemoryBytes } from "./memory-budgets.ts";
import { SharedTicker } from "./shared-ticker.ts";

/** What a member is given by its host, beside the configuration. */
export interface HostParts
  extends Pick<
    MemberOptions,
    | "fs"
    | "isEphemeral"
    | "lockDirectory"
    | "hasSpareDescriptors"
    | "clientMemory"
    | "metrics"
    | "phase"
    | "logger"
    | "onFault"
    | "onRemoved"
    | "signal"
  > {
  readonly engine: Engine;
}

/**
 * The configuration as a member takes it, with the real clock and network.
 * @throws Error naming the certificate, the key or the option that can't be used
 */
export function memberOptionsOf(config: Config, parts: HostParts): MemberOptions {
  const { logger } = parts;
  const ticker = new SharedTicker(nodeClock, config.raft.heartbeatIntervalMs);
  return {
    ...parts,
    ...clusterOptions(config, parts),
    ...consensusOptions(config),
    ...storeOptions(config),
    ...checkOptions(config),
    ...config.limits,
    concurrentStreamsMax: config.grpc.concurrentStreamsMax,
    keepalive: config.grpc.keepalive,
    auth: authOptions(config, logger),
    clock: { ...nodeClock, every: (periodMs, callback) => ticker.every(periodMs, callback) },
    // Not the time: members that start together would split their votes again and again.
    prng: createPrng(randomInt(2 ** 32)),
  };
}

/** Who this member is, and how it finds the others. */
function clusterOptions(config: Config, { logger, signal }: HostParts) {
  const { member, clustering, raft } = config;
  const dialTls = dialTlsOf(config, logger);
  return {
    name: member.name,
    initialCluster: () => initialClusterOf(config, logger, signal),
    initialClusterToken: clusterTokenOf(config),
    initialClusterState: clustering.initialClusterState,
    joinUrls: clustering.joinUrls.length > 0 ? hrefsOf(clustering.joinUrls) : undefined,
    joinToken: clustering.isTokenGiven ? clustering.initialClusterToken : undefined,
    forceNewCluster: member.forceNewCluster,
    advertisePeerUrls: hrefsOf(clustering.advertisePeerUrls),
    arePeerUrlsGiven: clustering.arePeerUrlsGiven,
    advertiseClientUrls: hrefsOf(clustering.advertiseClientUrls),
    learnersMax: clustering.learnersMax,
    strictReconfigCheck: clustering.strictReconfigCheck,
    dialTls,
    nameLookup: { dns: nodeDns, clock: nodeClock, logger },
    peerTimeouts: { readMs: raft.peerReadTimeoutMs, writeMs: raft.peerWriteTimeoutMs },
    peerClient: new PeerClient({
      clock: nodeClock,
      electionTimeoutMs: raft.electionTimeoutMs,
      ...(dialTls === undefined ? {} : { dialTls }),
    }),
  };
}

/** For calling other members over TLS, if some have https URLs or files for it are given. */
function dialTlsOf({ peerTls, clustering }: Config, logger: Logger): DialTls | undefined {
  const files = [peerTls.certFile, peerTls.clientCertFile, peerTls.trustedCaFile];
  const hasFiles = files.some((file) => file !== undefined);
  const hasUrls =
    clustering.initialCluster.includes("https://") || clustering.joinUrls.some(usesTls);
  const isWanted = hasFiles || peerTls.autoTls || hasUrls;
  return isWanted ? createDialTls(peerTls, logger) : undefined;
}

function consensusOptions({ member, raft }: Config) {
  return {
    ...raft,
    walsMax: member.walsMax,
    snapshotsMax: member.snapshotsMax,
    unsafeNoSync: member.unsafeNoSync,
  };
}

function storeOptions({ member, backend, compaction, featureGates, limits }: Config) {
  const { txnOpsMax } = limits;
  const memoryBytes = sharedMemoryBytes();
  const budgets = memoryBudgetsOf(memoryBytes, backend.cacheBytes);
  const counts = memoryCountsOf(memoryBytes);
  return {
    dataDir: member.dataDir,
    walDir: member.walDir,
    quotaBytes: backend.quotaBytes ?? -1,
    defragmentAtStartBytes: backend.defragmentAtStartBytes,
    commitIntervalMs: backend.commitIntervalMs,
    commitDelayMsMax: backend.commitDelayMsMax,
    commitOpsMax: backend.commitOpsMax,
    valueCacheBytes: budgets.value_cache,
    bufferedBytesPressure: budgets.write_buffer,
    proposalsQueuedBytesMax: budgets.proposals,
    transportLimits: {
      sharedQueueBytes: budgets.responses,
      uploadsBytesMax: budgets.uploads,
      backlogsBytesMax: budgets.socket_backlog,
      requestsBytesMax: budgets.requests,
      unreadBytesMax: budgets.unread_responses,
    },
    memoryLimits: {
      // A raised --max-txn-ops may use up the margin that the count leaves.
      listItemsMax: Math.max(counts.listItems, Math.min(2 * counts.listItems, 3 * txnOpsMax)),
      largeJobsMax: counts.largeJobs,
      authBytesMax: budgets.auth,
    },
    txnListsBytesMax: budgets.txn_lists,
    ...compaction,
    ...(featureGates.LeaseCheckpoint
      ? {
          leaseCheckpoints: {
            intervalMs: serverLimits.leaseCheckpointIntervalMs,
            persist: featureGates.LeaseCheckpointPersist,
          },
        }
      : {}),
  };
}

function checkOptions({ checks, featureGates }: Config) {
  return {
    autoRepair: checks.autoRepair,
    exitsForRepair: checks.exitsForRepair,
    scrubIntervalMs: checks.scrubIntervalMs,
    downgradeCheckIntervalMs: checks.downgradeCheckIntervalMs,
    corruptionChecks: {
      initial: featureGates.InitialCorruptCheck,
      periodicMs: checks.corruptCheckIntervalMs,
      compactHashMs: featureGates.CompactHashCheck ? checks.compactHashCheckIntervalMs : undefined,
    },
    slowApplyMs: checks.slowApplyMs,
    slowRequestMs: checks.slowRequestMs,
  };
}

function authOptions({ auth, clientTls }: Config, logger: Logger) {
  const { token, tokenTtlSeconds: ttlSeconds, bcryptCost } = auth;
  return {
    tokens: tokenSpecOf(token, { ttlSeconds, readFile: readConfiguredFile, logger }),
    bcryptCost,
    takesCommonNames: clientTls.clientCertAuth,
  };
}

function tokenSpecOf(...[text, context]: Parameters<typeof readTokenSpec>): TokenSpec {
  try {
    return readTokenSpec(text, context);
  } catch (cause) {
    throw new Error(`--auth-token can't be used: ${messageOf(cause)}`, { cause });
  }
}
