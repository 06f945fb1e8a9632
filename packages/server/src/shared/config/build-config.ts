import { requestTimeoutMsOf } from "../timing.ts";
import { type ConfigProblem, readAutoCompaction } from "./auto-compaction.ts";
import { readBackupConfig } from "./backup-config.ts";
import type { Config, DiscoveryConfig, LoggingConfig, TlsConfig, TlsVersion } from "./config.ts";
import { readDiagnosticsConfig } from "./diagnostics-config.ts";
import type { FlagValues } from "./flag-value.ts";
import type { FlagName } from "./flags.ts";
import { configLimits } from "./limits.ts";
import type { ListenUrl } from "./listen-url.ts";
import type { SettingSource } from "./sources/setting-source.ts";

/** What is decided outside of the plain flags. */
export interface Settled {
  readonly dataDir: string;
  readonly initialCluster: string;
  readonly advertisePeerUrls: readonly ListenUrl[];
  readonly advertiseClientUrls: readonly ListenUrl[];
  readonly logging: LoggingConfig;
  readonly engineSource: SettingSource;
  readonly isCalledEtcd: boolean;
}

export type BuildResult = { readonly kind: "ok"; readonly config: Config } | ConfigProblem;

const MEBIBYTE = 1024 * 1024;

/** Groups the validated flags by concern, and replaces every 0 that stands for a default. */
export function buildConfig(values: FlagValues, settled: Settled): BuildResult {
  const auto = readAutoCompaction(
    values.text("auto-compaction-mode"),
    values.text("auto-compaction-retention"),
  );
  if (auto.kind === "error") return auto;
  const diagnostics = readDiagnosticsConfig(values);
  if (diagnostics.kind === "error") return diagnostics;
  const backup = readBackupConfig(values);
  if (backup.kind === "error") return backup;
  const config: Config = {
    ...(backup.value && { backup: backup.value }),
    ...clusterParts(values, settled),
    ...storeParts(values, settled),
    ...serviceParts(values),
    compaction: {
      autoCompaction: auto.value,
      compactionBatchKeys:
        Math.max(0, values.number("compaction-batch-limit")) ||
        configLimits.compactionBatchRevisionsDefault,
      compactionSleepMs:
        values.durationMs("compaction-sleep-interval") || configLimits.compactionSleepMsDefault,
    },
    logging: settled.logging,
    diagnostics: diagnostics.value,
    featureGates: values.gates(),
  };
  return { kind: "ok", config: deepFreeze(config) };
}

function clusterParts(values: FlagValues, settled: Settled) {
  const heartbeatIntervalMs = values.number("heartbeat-interval");
  const electionTimeoutMs = values.number("election-timeout");
  const raftTimeoutMs = (name: FlagName) =>
    Math.max(values.durationMs(name), configLimits.raftTimeoutMsMin);
  return {
    member: {
      name: values.text("name"),
      dataDir: settled.dataDir,
      walDir: values.text("wal-dir") || undefined,
      snapshotsMax: values.number("max-snapshots"),
      walsMax: values.number("max-wals"),
      unsafeNoSync: values.bool("unsafe-no-fsync"),
      forceNewCluster: values.bool("force-new-cluster"),
    },
    raft: {
      heartbeatIntervalMs,
      electionTimeoutMs,
      initialElectionTickAdvance: values.bool("initial-election-tick-advance"),
      preVote: values.bool("pre-vote"),
      snapshotCountEntries: values.number("snapshot-count") || configLimits.snapshotEntriesDefault,
      snapshotCatchUpEntries:
        values.number("snapshot-catchup-entries") || configLimits.catchUpEntriesDefault,
      peerReadTimeoutMs: raftTimeoutMs("raft-read-timeout"),
      peerWriteTimeoutMs: raftTimeoutMs("raft-write-timeout"),
      requestTimeoutMs: requestTimeoutMsOf({ heartbeatIntervalMs, electionTimeoutMs }),
    },
    listen: {
      peerUrls: values.urls("listen-peer-urls"),
      clientUrls: values.urls("listen-client-urls"),
      clientHttpUrls: values.urls("listen-client-http-urls"),
      metricsUrls: values.urls("listen-metrics-urls"),
    },
    clustering: {
      advertisePeerUrls: settled.advertisePeerUrls,
      arePeerUrlsGiven: values.isGiven("initial-advertise-peer-urls"),
      advertiseClientUrls: settled.advertiseClientUrls,
      initialCluster: settled.initialCluster,
      joinUrls: values.urls("join"),
      initialClusterState: values.text("initial-cluster-state") as "new" | "existing",
      initialClusterToken: values.text("initial-cluster-token"),
      isTokenGiven: values.isGiven("initial-cluster-token"),
      discovery: discoveryPart(values),
      strictReconfigCheck: values.bool("strict-reconfig-check"),
      learnersMax: values.number("max-learners"),
    },
  };
}

function discoveryPart(values: FlagValues): DiscoveryConfig {
  const endpoints = values.list("discovery-endpoints");
  if (endpoints.length === 0) {
    const domain = values.text("discovery-srv");
    if (domain === "") return { kind: "none" };
    return { kind: "srv", domain, serviceName: values.text("discovery-srv-name") };
  }
  const [userName = "", ...rest] = values.text("discovery-user").split(":");
  return {
    kind: "etcd",
    token: values.text("discovery-token"),
    endpoints,
    dialTimeoutMs: values.durationMs("discovery-dial-timeout"),
    requestTimeoutMs: values.durationMs("discovery-request-timeout"),
    insecureTransport: values.bool("discovery-insecure-transport"),
    insecureSkipVerify: values.bool("discovery-insecure-skip-tls-verify"),
    certFile: values.text("discovery-cert") || undefined,
    keyFile: values.text("discovery-key") || undefined,
    caFile: values.text("discovery-cacert") || undefined,
    userName,
    password: values.text("discovery-password") || rest.join(":"),
  };
}

function storeParts(values: FlagValues, settled: Settled) {
  const quotaBytes = values.number("quota-backend-bytes") || configLimits.quotaBytesDefault;
  const progressMs = values.durationMs("watch-progress-notify-interval");
  const batchMs = values.durationMs("backend-batch-interval");
  return {
    backend: {
      engine: values.text("backend"),
      isEngineGiven: values.isGiven("backend"),
      engineSource: settled.engineSource,
      previousEngine: values.text("previous-backend") || undefined,
      adoptEtcdData: adoptionOf(values, settled),
      commitIntervalMs: batchMs || configLimits.batchIntervalMsDefault,
      commitDelayMsMax: batchMs || configLimits.batchDelayMsDefault,
      commitOpsMax: values.number("backend-batch-limit") || configLimits.batchOpsDefault,
      quotaBytes: quotaBytes < 0 ? undefined : quotaBytes,
      cacheBytes: values.number("cache-bytes") || undefined,
      defragmentAtStartBytes: values.number("bootstrap-defrag-threshold-megabytes") * MEBIBYTE,
    },
    limits: {
      requestBytesMax: values.number("max-request-bytes"),
      txnOpsMax: values.number("max-txn-ops"),
      limitsPath: values.text("limits-file") || undefined,
      watchProgressIntervalMs:
        progressMs > 0
          ? Math.max(progressMs, configLimits.watchProgressNotifyMsMin)
          : configLimits.watchProgressNotifyMsDefault,
    },
    checks: {
      autoRepair: values.bool("auto-repair"),
      exitsForRepair: values.bool("auto-repair"),
      scrubIntervalMs: values.durationMs("scrub-interval"),
      corruptCheckIntervalMs: values.durationMs("corrupt-check-time"),
      compactHashCheckIntervalMs: values.durationMs("compact-hash-check-time"),
      downgradeCheckIntervalMs: values.durationMs("downgrade-check-time"),
      slowApplyMs: values.durationMs("warning-apply-duration"),
      slowRequestMs:
        values.durationMs("warning-unary-request-duration") ||
        configLimits.warningUnaryRequestMsDefault,
    },
  };
}

function adoptionOf(values: FlagValues, settled: Settled): Config["backend"]["adoptEtcdData"] {
  if (settled.isCalledEtcd && !values.isGiven("adopt-etcd-data")) return "reversible";
  return values.bool("adopt-etcd-data") ? "any" : "never";
}

function serviceParts(values: FlagValues) {
  // An empty list, as templates leave it, must not allow every site, as it does in etcd.
  const listIfGiven = (name: FlagName) => (values.differs(name) ? values.list(name) : undefined);
  return {
    clientTls: {
      ...tlsParts(values, ""),
      crlFile: values.text("client-crl-file") || undefined,
      clientCertFile: values.text("client-cert-file") || undefined,
      clientKeyFile: values.text("client-key-file") || undefined,
      clientCertAuth: values.bool("client-cert-auth"),
      allowedCommonNames: values.list("client-cert-allowed-cn"),
      allowedHostnames: values.list("client-cert-allowed-hostname"),
      skipClientSanVerification: values.bool("client-skip-client-san-verification"),
    },
    peerTls: {
      ...tlsParts(values, "peer-"),
      crlFile: values.text("peer-crl-file") || undefined,
      clientCertFile: values.text("peer-client-cert-file") || undefined,
      clientKeyFile: values.text("peer-client-key-file") || undefined,
      clientCertAuth: values.bool("peer-client-cert-auth"),
      allowedCommonNames: values.list("peer-cert-allowed-cn"),
      allowedHostnames: values.list("peer-cert-allowed-hostname"),
      skipClientSanVerification: values.bool("peer-skip-client-san-verification"),
    },
    grpc: {
      concurrentStreamsMax: values.number("max-concurrent-streams") || 0xffff_ffff,
      keepalive: {
        minTimeMs: values.durationMs("grpc-keepalive-min-time"),
        intervalMs: values.durationMs("grpc-keepalive-interval"),
        timeoutMs: values.durationMs("grpc-keepalive-timeout"),
      },
      gateway: values.bool("enable-grpc-gateway"),
    },
    http: {
      corsOrigins: listIfGiven("cors"),
      hostWhitelist: listIfGiven("host-whitelist"),
      servesV2: values.bool("enable-v2"),
      servesUi: values.bool("enable-ui"),
    },
    auth: {
      token: values.text("auth-token"),
      bcryptCost: values.number("bcrypt-cost") || configLimits.bcryptCostDefault,
      tokenTtlSeconds: values.number("auth-token-ttl"),
    },
    metrics: { extensive: values.text("metrics") === "extensive" },
  };
}

type SharedTls = Pick<
  TlsConfig,
  | "certFile"
  | "keyFile"
  | "trustedCaFile"
  | "cipherSuites"
  | "minVersion"
  | "maxVersion"
  | "autoTls"
  | "selfSignedValidityYears"
>;

function tlsParts(values: FlagValues, prefix: "" | "peer-"): SharedTls {
  return {
    certFile: values.text(`${prefix}cert-file`) || undefined,
    keyFile: values.text(`${prefix}key-file`) || undefined,
    trustedCaFile: values.text(`${prefix}trusted-ca-file`) || undefined,
    autoTls: values.bool(`${prefix}auto-tls`),
    cipherSuites: values.list("cipher-suites"),
    minVersion: (values.text("tls-min-version") || undefined) as TlsVersion | undefined,
    maxVersion: (values.text("tls-max-version") || undefined) as TlsVersion | undefined,
    selfSignedValidityYears: values.number("self-signed-cert-validity"),
  };
}

function deepFreeze<Value>(value: Value): Value {
  if (typeof value !== "object" || value === null || Object.isFrozen(value)) return value;
  for (const part of Object.values(value)) deepFreeze(part);
  return Object.freeze(value);
}
