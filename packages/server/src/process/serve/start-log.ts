import { join } from "node:path";
import type { FileSystem } from "@kvorum/base";
import { goDuration } from "@kvorum/base";
import { thisBuild } from "@kvorum/base/node";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { hasWal } from "../../data-dir/wal/read-wal.ts";
import type { Config } from "../../shared/config/config.ts";
import { hrefsOf } from "../../shared/config/listen-url.ts";
import { etcdVersion } from "../../shared/config/version.ts";
import type { Logger } from "../../shared/observe/logger.ts";

/** Says in the log what a node starts with, in etcd's words. */
export class StartLog {
  readonly #config: Config;
  readonly #logger: Logger;

  constructor(config: Config, logger: Logger) {
    this.#config = config;
    this.#logger = logger;
  }

  /** Before anything is made. */
  async found(fs: FileSystem): Promise<void> {
    const { dataDir } = this.#config.member;
    const isMember = (await fs.stat(join(dataDir, "member"))) !== undefined;
    const message = isMember
      ? "server has already been initialized"
      : "Initialize and start etcd server";
    const fields = { "data-dir": dataDir, "dir-type": isMember ? "member" : "empty" };
    this.#logger.info(message, fields);
  }

  /** Once the ports are bound. @param engine the one in use, with its settings */
  async starting(fs: FileSystem, engine: string): Promise<void> {
    const { dataDir, walDir } = this.#config.member;
    const isInitialized = await hasWal(fs, dataDirPaths(dataDir, walDir).walDirectory);
    this.#logger.info("starting an etcd server", {
      "etcd-version": etcdVersion,
      "git-sha": thisBuild().commit,
      "kvorum-version": thisBuild().version,
      "node-version": process.version,
      "node-os": process.platform,
      "node-arch": process.arch,
      "member-initialized": isInitialized,
      ...memberFields(this.#config, engine),
      ...this.#urls(),
      ...clusterFields(this.#config, isInitialized),
      ...limitFields(this.#config),
      // etcd 3.7 enforces this stage, whatever the flag says.
      "v2-deprecation": "write-only",
    });
  }

  /** Once the member takes requests. */
  serving(localMemberId: string): void {
    const fields = { "local-member-id": localMemberId, ...this.#urls() };
    this.#logger.info("now serving peer/client/metrics", fields);
  }

  #urls() {
    const { listen, clustering } = this.#config;
    return {
      "initial-advertise-peer-urls": hrefsOf(clustering.advertisePeerUrls),
      "listen-peer-urls": hrefsOf(listen.peerUrls),
      "advertise-client-urls": hrefsOf(clustering.advertiseClientUrls),
      "listen-client-urls": hrefsOf(listen.clientUrls),
      "listen-metrics-urls": hrefsOf(listen.metricsUrls),
    };
  }
}

function memberFields({ member, raft }: Config, engine: string) {
  return {
    name: member.name,
    backend: engine,
    "data-dir": member.dataDir,
    "wal-dir": member.walDir ?? "",
    "member-dir": join(member.dataDir, "member"),
    "force-new-cluster": member.forceNewCluster,
    "heartbeat-interval": duration(raft.heartbeatIntervalMs),
    "election-timeout": duration(raft.electionTimeoutMs),
    "initial-election-tick-advance": raft.initialElectionTickAdvance,
    "snapshot-count": raft.snapshotCountEntries,
    "max-wals": member.walsMax,
    "max-snapshots": member.snapshotsMax,
    "snapshot-catchup-entries": raft.snapshotCatchUpEntries,
    "pre-vote": raft.preVote,
  };
}

function clusterFields({ clustering }: Config, isInitialized: boolean) {
  return {
    // This setting has no effect on a member that has run before.
    "initial-cluster": isInitialized ? "" : clustering.initialCluster,
    "initial-cluster-state": clustering.initialClusterState,
    "initial-cluster-token": clustering.initialClusterToken,
    join: hrefsOf(clustering.joinUrls),
    "max-learners": clustering.learnersMax,
  };
}

function limitFields({ backend, limits, grpc, http, checks, compaction, featureGates }: Config) {
  const { autoCompaction: auto } = compaction;
  const gates = Object.entries(featureGates).map(([name, isOn]) => `${name}=${isOn}`);
  return {
    cors: http.corsOrigins ?? [],
    "host-whitelist": http.hostWhitelist ?? ["*"],
    "quota-backend-bytes": backend.quotaBytes ?? -1,
    "max-request-bytes": limits.requestBytesMax,
    "max-concurrent-streams": grpc.concurrentStreamsMax,
    "feature-gates": gates.join(","),
    "corrupt-check-time-interval": duration(checks.corruptCheckIntervalMs),
    "compact-check-time-interval": duration(checks.compactHashCheckIntervalMs),
    "auto-compaction-mode": auto.mode,
    ...(auto.mode === "periodic"
      ? { "auto-compaction-retention": duration(auto.retentionMs) }
      : {}),
    ...(auto.mode === "revision" ? { "auto-compaction-retention": auto.retentionRevisions } : {}),
    "downgrade-check-interval": duration(checks.downgradeCheckIntervalMs),
  };
}

function duration(milliseconds: number): string {
  return goDuration(milliseconds);
}
