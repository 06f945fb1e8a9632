import type { BackupConfig } from "./backup-config.ts";
import type { FeatureGates } from "./feature-gates.ts";
import type { ListenUrl } from "./listen-url.ts";
import type { SettingSource } from "./sources/setting-source.ts";

/**
 * The configuration of a node: checked, defaults filled in, deeply frozen. What a member takes has
 * the same name here and in `MemberOptions`.
 */
export interface Config {
  readonly member: MemberConfig;
  readonly raft: RaftConfig;
  readonly listen: ListenConfig;
  readonly clustering: ClusteringConfig;
  readonly clientTls: TlsConfig;
  readonly peerTls: TlsConfig;
  readonly backend: BackendConfig;
  readonly compaction: CompactionConfig;
  readonly limits: RequestLimits;
  readonly grpc: GrpcConfig;
  readonly http: HttpConfig;
  readonly auth: AuthConfig;
  readonly checks: CheckConfig;
  /** Absent without --backup-url. */
  readonly backup?: BackupConfig;
  readonly metrics: { readonly extensive: boolean };
  readonly logging: LoggingConfig;
  readonly diagnostics: DiagnosticsConfig;
  readonly featureGates: FeatureGates;
}

/** Undefined: off. */
export interface DiagnosticsConfig {
  readonly audit: { readonly path: string; readonly rotation: LogRotation } | undefined;
  readonly tracing: TracingConfig | undefined;
}

export interface TracingConfig {
  /** "host:port" or "unix:path" */
  readonly address: string;
  readonly serviceName: string;
  /** Empty: none. */
  readonly instanceId: string;
  /** The fraction of calls without a `traceparent` that are traced, from 0 to 1. */
  readonly samplingRatio: number;
}

export interface MemberConfig {
  readonly name: string;
  readonly dataDir: string;
  /** Undefined: under the data directory. */
  readonly walDir: string | undefined;
  /** 0 keeps all. */
  readonly snapshotsMax: number;
  /** 0 keeps all. */
  readonly walsMax: number;
  readonly unsafeNoSync: boolean;
  readonly forceNewCluster: boolean;
}

export interface RaftConfig {
  /** One tick. */
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly initialElectionTickAdvance: boolean;
  readonly preVote: boolean;
  readonly snapshotCountEntries: number;
  readonly snapshotCatchUpEntries: number;
  readonly peerReadTimeoutMs: number;
  readonly peerWriteTimeoutMs: number;
  /** 5 s for queues and disk plus two elections (etcd's ReqTimeout). */
  readonly requestTimeoutMs: number;
}

export interface ListenConfig {
  readonly peerUrls: readonly ListenUrl[];
  /** gRPC, and HTTP too when `clientHttpUrls` is empty. */
  readonly clientUrls: readonly ListenUrl[];
  readonly clientHttpUrls: readonly ListenUrl[];
  readonly metricsUrls: readonly ListenUrl[];
}

export interface ClusteringConfig {
  readonly advertisePeerUrls: readonly ListenUrl[];
  /** False if `advertisePeerUrls` are the default, or follow from other flags. */
  readonly arePeerUrlsGiven: boolean;
  readonly advertiseClientUrls: readonly ListenUrl[];
  /** "name=url,name=url"; see `parseInitialCluster`. Empty with discovery. Ignored once the member has a WAL. */
  readonly initialCluster: string;
  /** --join, sorted. If there are any, they replace the initial cluster and discovery. */
  readonly joinUrls: readonly ListenUrl[];
  readonly initialClusterState: "new" | "existing";
  readonly initialClusterToken: string;
  /** False if `initialClusterToken` is the default because none was given. */
  readonly isTokenGiven: boolean;
  readonly discovery: DiscoveryConfig;
  readonly strictReconfigCheck: boolean;
  readonly learnersMax: number;
}

/** Where the initial cluster is found, when it isn't given. */
export type DiscoveryConfig =
  | { readonly kind: "none" }
  | { readonly kind: "srv"; readonly domain: string; readonly serviceName: string }
  | ({ readonly kind: "etcd" } & DiscoveryService);

/** An etcd API through which the founders of a cluster find each other. */
export interface DiscoveryService {
  readonly token: string;
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly insecureTransport: boolean;
  readonly insecureSkipVerify: boolean;
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
  readonly caFile: string | undefined;
  /** Empty: without authentication. */
  readonly userName: string;
  readonly password: string;
}

export interface TlsConfig {
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
  /** Presented when this node is the client; undefined: `certFile`. */
  readonly clientCertFile: string | undefined;
  readonly clientKeyFile: string | undefined;
  readonly trustedCaFile: string | undefined;
  readonly crlFile: string | undefined;
  /** Demand and verify a certificate of the far end. */
  readonly clientCertAuth: boolean;
  /** Empty: any. */
  readonly allowedCommonNames: readonly string[];
  /** Empty: any. */
  readonly allowedHostnames: readonly string[];
  readonly skipClientSanVerification: boolean;
  /** IANA names; empty: the defaults. */
  readonly cipherSuites: readonly string[];
  readonly minVersion: TlsVersion | undefined;
  readonly maxVersion: TlsVersion | undefined;
  readonly autoTls: boolean;
  readonly selfSignedValidityYears: number;
}

export type TlsVersion = "TLS1.2" | "TLS1.3";

export interface BackendConfig {
  /** "lmdb", "leveldb", "sqlite", "memory", "rocksdb", or a module name or path. */
  readonly engine: string;
  /** False: `engine` is the default, which only a new data directory gets. */
  readonly isEngineGiven: boolean;
  /** Where the engine is set, or would have to be. */
  readonly engineSource: SettingSource;
  /** --previous-backend */
  readonly previousEngine: string | undefined;
  /** Which data directories of etcd a start takes over. "reversible": 3.6 and 3.7, but not 3.5. */
  readonly adoptEtcdData: "never" | "reversible" | "any";
  readonly commitIntervalMs: number;
  readonly commitDelayMsMax: number;
  readonly commitOpsMax: number;
  /** Undefined: no quota. */
  readonly quotaBytes: number | undefined;
  /** Undefined: follows the memory that the process may have. */
  readonly cacheBytes: number | undefined;
  /** --bootstrap-defrag-threshold-megabytes; 0: never. */
  readonly defragmentAtStartBytes: number;
}

export interface CompactionConfig {
  readonly autoCompaction: AutoCompaction;
  readonly compactionBatchKeys: number;
  readonly compactionSleepMs: number;
}

export type AutoCompaction =
  | { readonly mode: "off" }
  | {
      readonly mode: "space";
      /** Nobody asked for it, so it acts only if every other member has this mode too. */
      readonly isDefault?: boolean;
    }
  | { readonly mode: "periodic"; readonly retentionMs: number }
  | { readonly mode: "revision"; readonly retentionRevisions: number };

export interface RequestLimits {
  readonly requestBytesMax: number;
  readonly txnOpsMax: number;
  /** --limits-file */
  readonly limitsPath: string | undefined;
  readonly watchProgressIntervalMs: number;
}

export interface GrpcConfig {
  readonly concurrentStreamsMax: number;
  readonly keepalive: {
    readonly minTimeMs: number;
    /** 0: never ping. */
    readonly intervalMs: number;
    /** 0: wait for ever. */
    readonly timeoutMs: number;
  };
  readonly gateway: boolean;
}

export interface HttpConfig {
  /** Empty or with "*": all. Undefined: not given. */
  readonly corsOrigins: readonly string[] | undefined;
  /** Empty or with "*": all. Undefined: not given. */
  readonly hostWhitelist: readonly string[] | undefined;
  /** --enable-v2 */
  readonly servesV2: boolean;
  /** --enable-ui */
  readonly servesUi: boolean;
}

export interface AuthConfig {
  /** "simple", "jwt,option=value,…", or empty: no tokens. */
  readonly token: string;
  readonly bcryptCost: number;
  readonly tokenTtlSeconds: number;
}

export interface CheckConfig {
  readonly autoRepair: boolean;
  /** Whether a member with corruption that no request needed may exit, to be restarted and repaired. */
  readonly exitsForRepair: boolean;
  /** 0: never. */
  readonly scrubIntervalMs: number;
  /** 0: never. */
  readonly corruptCheckIntervalMs: number;
  readonly compactHashCheckIntervalMs: number;
  readonly downgradeCheckIntervalMs: number;
  readonly slowApplyMs: number;
  readonly slowRequestMs: number;
}

export type LogLevel = "debug" | "info" | "warn" | "error" | "panic" | "fatal";

export interface LoggingConfig {
  readonly level: LogLevel;
  readonly format: "json" | "console";
  /** "default", "stderr", "stdout" or file paths. */
  readonly outputs: readonly string[];
  /** Undefined: files grow for ever. */
  readonly rotation: LogRotation | undefined;
}

/** Source: gopkg.in/natefinch/lumberjack. 0 means no limit, except for the size. */
export interface LogRotation {
  readonly maxSizeBytes: number;
  readonly maxAgeMs: number;
  readonly maxBackups: number;
  readonly localTime: boolean;
  readonly compress: boolean;
}
