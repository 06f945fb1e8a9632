/**
 * Every flag a node knows: the one table behind the command line, the environment names, the YAML
 * keys and `--help`. Names, types and defaults are those of etcd 3.7's flag set (embed.Config).
 */

/**
 * How a value is written. "duration" is Go's "1m30s" (whole nanoseconds in YAML), "urls" a comma list
 * of listen or advertise URLs, "origins" the same or "*", "list" a comma list in the order given,
 * "set" a comma list that is sorted and free of duplicates, "enum" and "enums" one or several of
 * `choices`, "gates" a list of feature gates.
 */
export type FlagType =
  | "string"
  | "bool"
  | "int"
  | "int64"
  | "uint"
  | "uint32"
  | "uint64"
  | "duration"
  | "urls"
  | "origins"
  | "list"
  | "set"
  | "enum"
  | "enums"
  | "gates";

/**
 * Applies when a flag differs from its default. An "ignored" flag means nothing here and is
 * accepted with a warning. An "unsupported" flag is refused, because its feature is not built. To
 * turn a flag on, delete its `status`.
 */
export type FlagStatus = "supported" | "ignored" | "unsupported";

export type Section =
  | "Member"
  | "Clustering"
  | "Security"
  | "Auth"
  | "Profiling and monitoring"
  | "Logging"
  | "Distributed tracing"
  | "Features"
  | "Unsafe"
  | "Kvorum"
  | "General"
  | "Legacy";

export interface FlagOptions {
  readonly status?: FlagStatus;
  /** Dotted path in the configuration file; null when the file has no such key. Default: the name. */
  readonly yaml?: string | null;
  /** Allowed values of an "enum" or "enums". */
  readonly choices?: readonly string[];
  /** Written to the log when the flag is given. */
  readonly deprecated?: string;
  /** Never shown in a log line. */
  readonly secret?: boolean;
  /** Known to the configuration file alone: no flag, no environment name. */
  readonly fileOnly?: boolean;
}

export interface Flag<Name extends string = string>
  extends Required<Omit<FlagOptions, "deprecated">> {
  readonly name: Name;
  readonly type: FlagType;
  /** As it would be written on the command line. */
  readonly default: string;
  readonly section: Section;
  readonly help: string;
  readonly deprecated: string | undefined;
}

const NO_KEY = { yaml: null } as const;
const LATER = { status: "unsupported" } as const;
/** A value with credentials in it is refused, but only after the command line is logged. */
const MAY_BE_SECRET = { secret: true } as const;
const V2_STAGES = ["write-only", "write-only-skip-check", "write-only-drop-data", "gone"] as const;
const LOCAL_PEER = "http://localhost:2380";
const LOCAL_CLIENT = "http://localhost:2379";
const ROTATION =
  '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}';

function inSection(section: Section) {
  return <Name extends string>(
    name: Name,
    type: FlagType,
    initial: string,
    help: string,
    options: FlagOptions = {},
  ): Flag<Name> => ({
    name,
    type,
    default: initial,
    section,
    help,
    status: options.status ?? "supported",
    yaml: options.yaml === undefined ? name : options.yaml,
    choices: options.choices ?? [],
    deprecated: options.deprecated,
    secret: options.secret ?? false,
    fileOnly: options.fileOnly ?? false,
  });
}

const m = inSection("Member");
const c = inSection("Clustering");
const s = inSection("Security");
const a = inSection("Auth");
const p = inSection("Profiling and monitoring");
const l = inSection("Logging");
const t = inSection("Distributed tracing");
const f = inSection("Features");
const u = inSection("Unsafe");
const k = inSection("Kvorum");
const g = inSection("General");
const old = <Name extends string>(name: Name) =>
  inSection("Legacy")(name, "string", "", "Has no effect.", { status: "ignored", yaml: null });

const inClientTls = (key: string): FlagOptions => ({ yaml: `client-transport-security.${key}` });
const inPeerTls = (key: string): FlagOptions => ({ yaml: `peer-transport-security.${key}` });

// biome-ignore format: a table reads best as rows.
const table = [
  k("backend", "string", "lmdb", "Storage engine: lmdb, leveldb, sqlite, memory, rocksdb, or a module name or path. Settings may follow: lmdb?values=zstd compresses values.\n    A store of another engine is converted at startup. Without this flag, a data directory keeps its engine and settings."),
  k("join", "urls", "", "Peer URLs of the cluster's members, the same list for all of them, in place of --initial-cluster. A member without data joins that cluster, takes its own former place in it, or founds it."),
  k("previous-backend", "string", "", "Module of the engine that wrote the data directory. Needed to convert from an engine that is not built in."),
  k("adopt-etcd-data", "bool", "false", "Take over the data directory of a stopped etcd 3.5, 3.6 or 3.7, as the same member. Has no effect on any other directory."),
  k("cache-bytes", "uint32", "0", "Size of the cache of recently read or written records; 0 means a tenth of the available memory, at most 88 MiB."),
  k("auto-repair", "bool", "true", "Repair a corrupt store at startup: from the WAL, from another member, or from --backup-url."),
  k("scrub-interval", "duration", "24h", "Interval between scrubs, which read the whole store to find corruption; 0 disables them."),
  k("limits-file", "string", "", "YAML file with limits for key prefixes and for clients. A change takes effect without a restart."),
  k("audit-log", "string", "", "Audit log file. It gets a JSON line for each write, each change of users or members, and each refused call."),
  k("audit-log-rotation-config-json", "string", '{"maxsize": 100, "maxbackups": 10}', "Rotation of the audit log, in the format of --log-rotation-config-json."),
  k("backup-url", "string", "", "Back up continuously to file:///DIR or s3://BUCKET/PREFIX. Give all members the same URL.", MAY_BE_SECRET),
  k("restore-from-backup", "bool", "false", "Where a member would found an empty cluster, restore the newest state from --backup-url instead. A member that has data, or finds a running cluster, ignores it."),
  k("backup-retention", "string", "7d", "How far back the backup can be restored, such as 7d or 36h."),
  k("backup-backlog-bytes", "uint64", "1073741824", "Maximum size of the WAL kept for entries that are not backed up yet. Beyond it, the backup has a gap."),
  k("backup-key-file", "string", "", "Encrypt the backup with the key in this file. Create one with: openssl rand -hex 32", MAY_BE_SECRET),
  k("backup-s3-endpoint", "string", "", "URL of an S3-compatible server.", MAY_BE_SECRET),
  k("backup-s3-region", "string", "", "Region of the S3 bucket."),
  k("backup-s3-path-style", "bool", "false", "Use path-style S3 URLs, with the bucket in the path instead of the host name."),
  k("backup-s3-ca-file", "string", "", "CA file against which the S3 server's certificate is verified."),
  k("enable-v2", "bool", "false", "Also serve etcd's v2 API under /v2/, from the same store."),
  k("enable-ui", "bool", "true", "Serve the web console under /ui/. Needs --enable-grpc-gateway."),

  m("name", "string", "default", "Name of this member, unique in its cluster."),
  m("data-dir", "string", "", "Directory of the member's data (default: the name followed by .etcd)."),
  m("wal-dir", "string", "", "Directory of the write-ahead log (WAL), if it is not in the data directory."),
  m("snapshot-count", "uint64", "10000", "Number of applied entries after which the Raft log is compacted."),
  m("heartbeat-interval", "uint", "100", "Milliseconds between the leader's heartbeats."),
  m("election-timeout", "uint", "1000", "Milliseconds without a leader before an election starts."),
  m("initial-election-tick-advance", "bool", "true", "Shorten the first election timeout after startup. A sole voter always does."),
  m("listen-peer-urls", "urls", LOCAL_PEER, "URLs to listen on for other members."),
  m("listen-client-urls", "urls", LOCAL_CLIENT, "URLs to listen on for clients: gRPC, and HTTP unless --listen-client-http-urls is given."),
  m("listen-client-http-urls", "urls", "", "URLs to listen on for HTTP only. If given, --listen-client-urls serves only gRPC."),
  m("max-snapshots", "uint", "5", "Number of Raft snapshot files to keep; 0 keeps all.",
    { deprecated: "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8." }),
  m("max-wals", "uint", "5", "Number of WAL segment files to keep; 0 keeps all."),
  m("memory-mlock", "bool", "false", "In etcd, locks the database's pages in memory.", LATER),
  m("quota-backend-bytes", "int64", "0", "Size of the store in bytes at which writes are refused; 0 means 2 GiB, and a negative value disables the quota."),
  m("backend-bbolt-freelist-type", "string", "", "In etcd, the type of bbolt's freelist.", { status: "ignored" }),
  m("backend-batch-interval", "duration", "0s", "Maximum time between engine commits; 0 means 100ms, extended to as much as 1s while less than 1 MiB is pending."),
  m("backend-batch-limit", "int", "0", "Number of operations after which the engine commits; 0 means 10000. It may commit sooner once 1 MiB is pending."),
  m("max-txn-ops", "uint", "128", "Maximum number of operations in a transaction."),
  m("max-request-bytes", "uint", "1572864", "Maximum size of a client request in bytes."),
  m("max-concurrent-streams", "uint32", "4294967295", "Maximum number of open streams on a client connection."),
  m("grpc-keepalive-min-time", "duration", "5s", "Clients that ping more often than this are disconnected; 0 sets no limit."),
  m("grpc-keepalive-interval", "duration", "2h", "Idle time after which a client is pinged; 0 disables pings."),
  m("grpc-keepalive-timeout", "duration", "20s", "Time that a client has to respond to a ping; 0 waits forever."),
  m("socket-reuse-port", "bool", "false", "In etcd, sets SO_REUSEPORT on the listeners.", { yaml: "socket-options.reuse-port", status: "ignored" }),
  m("socket-reuse-address", "bool", "false", "Set SO_REUSEADDR on the listeners. Kvorum always sets it.", { yaml: "socket-options.reuse-address" }),
  m("enable-grpc-gateway", "bool", "true", "Serve the API as JSON over HTTP, under /v3/."),
  m("raft-read-timeout", "duration", "5s", "Read timeout of peer connections, at least 5s.", NO_KEY),
  m("raft-write-timeout", "duration", "5s", "Write timeout of peer connections, at least 5s.", NO_KEY),
  m("feature-gates", "gates", "", "Feature gates as NAME=true|false, separated by commas."),

  c("initial-advertise-peer-urls", "urls", LOCAL_PEER, "Peer URLs at which other members reach this member."),
  c("initial-cluster", "string", `default=${LOCAL_PEER}`, "Members of the new cluster as NAME=URL, separated by commas."),
  c("initial-cluster-state", "enum", "new", "'new' to bootstrap a cluster, 'existing' to join one. With --join, 'existing' never founds an empty cluster. Ignored on a restart.", { choices: ["new", "existing"] }),
  c("initial-cluster-token", "string", "etcd-cluster", "Token that gives a new cluster its own ids, even if another cluster has the same URLs. With --join, members that were given different tokens do not join each other."),
  c("advertise-client-urls", "urls", LOCAL_CLIENT, "Client URLs at which clients reach this member."),
  c("discovery-token", "string", "", "Discovery: token of the cluster to bootstrap.", { yaml: "discovery-config.token" }),
  c("discovery-endpoints", "set", "", "Discovery: endpoints of the discovery service.", { yaml: "discovery-config.client.endpoints" }),
  c("discovery-dial-timeout", "duration", "2s", "Discovery: timeout for connecting.", { yaml: "discovery-config.client.dial-timeout" }),
  c("discovery-request-timeout", "duration", "5s", "Discovery: timeout for a request.", { yaml: "discovery-config.client.request-timeout" }),
  c("discovery-keepalive-time", "duration", "2s", "In etcd, the idle time before the discovery service is pinged.", { yaml: "discovery-config.client.keepalive-time", status: "ignored" }),
  c("discovery-keepalive-timeout", "duration", "6s", "In etcd, the timeout for a ping of the discovery service.", { yaml: "discovery-config.client.keepalive-timeout", status: "ignored" }),
  c("discovery-insecure-transport", "bool", "true", "Discovery: connect without TLS.", { yaml: "discovery-config.client.secure.insecure-transport" }),
  c("discovery-insecure-skip-tls-verify", "bool", "false", "Discovery: do not verify the server's certificate.", { yaml: "discovery-config.client.secure.insecure-skip-tls-verify" }),
  c("discovery-cert", "string", "", "Discovery: client certificate file.", { yaml: "discovery-config.client.secure.cert" }),
  c("discovery-key", "string", "", "Discovery: client key file.", { yaml: "discovery-config.client.secure.key" }),
  c("discovery-cacert", "string", "", "Discovery: CA file.", { yaml: "discovery-config.client.secure.cacert" }),
  c("discovery-user", "string", "", "Discovery: user, or user:password.", { yaml: "discovery-config.client.auth.username", secret: true }),
  c("discovery-password", "string", "", "Discovery: password.", { yaml: "discovery-config.client.auth.password", secret: true }),
  c("discovery-fallback", "enum", "exit", "What to do when discovery fails. Only 'exit' is supported.", { yaml: null, choices: ["exit", "proxy"] }),
  c("discovery-srv", "string", "", "DNS domain whose SRV records name the members."),
  c("discovery-srv-name", "string", "", "Suffix of the SRV service name."),
  c("strict-reconfig-check", "bool", "true", "Refuse membership changes that would lose the quorum."),
  c("pre-vote", "bool", "true", "Hold a pre-vote before each election, so that a rejoining member does not disrupt the leader."),
  c("auto-compaction-retention", "string", "0", "History to keep: a number of hours, a duration, or with mode 'revision' a number of revisions; 0 keeps all."),
  c("auto-compaction-mode", "string", "periodic", "'periodic' and 'revision' keep --auto-compaction-retention; 'space' keeps as much history as the quota allows."),
  c("v2-deprecation", "enums", "", "Has no effect.", { choices: V2_STAGES, status: "ignored",
    deprecated: "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input." }),

  s("cert-file", "string", "", "Certificate file of the client listeners.", inClientTls("cert-file")),
  s("key-file", "string", "", "Key file of the client listeners.", inClientTls("key-file")),
  s("client-cert-auth", "bool", "false", "Require a certificate from clients. Needs --trusted-ca-file.", inClientTls("client-cert-auth")),
  s("client-cert-file", "string", "", "Certificate that this member presents on client ports: its own, and those of other members for the web console.", inClientTls("client-cert-file")),
  s("client-key-file", "string", "", "Key for --client-cert-file.", inClientTls("client-key-file")),
  s("client-crl-file", "string", "", "Revocation list (CRL) for client certificates.", inClientTls("crl-file")),
  s("client-cert-allowed-hostname", "list", "", "A client certificate must have one of these SAN host names.", inClientTls("allowed-hostname")),
  s("client-cert-allowed-cn", "list", "", "A client certificate must have one of these common names.", { ...inClientTls("allowed-cn"), fileOnly: true }),
  s("client-skip-client-san-verification", "bool", "false", "Do not check a client's address against its certificate.", { ...inClientTls("skip-client-san-verification"), fileOnly: true }),
  s("trusted-ca-file", "string", "", "CA file against which client certificates are verified.", inClientTls("trusted-ca-file")),
  s("auto-tls", "bool", "false", "Serve clients over TLS with a generated, self-signed certificate.", inClientTls("auto-tls")),
  s("peer-cert-file", "string", "", "Certificate file of the peer listeners.", inPeerTls("cert-file")),
  s("peer-key-file", "string", "", "Key file of the peer listeners.", inPeerTls("key-file")),
  s("peer-client-cert-auth", "bool", "false", "Require a certificate from peers. Needs --peer-trusted-ca-file.", inPeerTls("client-cert-auth")),
  s("peer-client-cert-file", "string", "", "Certificate to present to peers, instead of --peer-cert-file.", inPeerTls("client-cert-file")),
  s("peer-client-key-file", "string", "", "Key for --peer-client-cert-file.", inPeerTls("client-key-file")),
  s("peer-trusted-ca-file", "string", "", "CA file against which peer certificates are verified.", inPeerTls("trusted-ca-file")),
  s("peer-cert-allowed-cn", "list", "", "A peer certificate must have one of these common names.", inPeerTls("allowed-cn")),
  s("peer-cert-allowed-hostname", "list", "", "A peer certificate must have one of these SAN host names.", inPeerTls("allowed-hostname")),
  s("peer-auto-tls", "bool", "false", "Use TLS between peers with a generated, self-signed certificate.", inPeerTls("auto-tls")),
  s("peer-crl-file", "string", "", "Revocation list (CRL) for peer certificates.", inPeerTls("crl-file")),
  s("peer-skip-client-san-verification", "bool", "false", "Do not check a peer's address against its certificate.", inPeerTls("skip-client-san-verification")),
  s("self-signed-cert-validity", "uint", "1", "Years for which a generated certificate is valid."),
  s("cipher-suites", "list", "", "Cipher suites, by their IANA names; empty means the defaults. If none is of TLS 1.3, all of those are allowed."),
  s("cors", "origins", "", "Origins whose web pages may call this server; * allows all. Without this flag, no other origin may."),
  s("host-whitelist", "set", "", "Host names accepted in plain HTTP requests; * allows all.\n    Without this flag all are accepted, except a browser's that may come from DNS rebinding."),
  s("tls-min-version", "string", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3."),
  s("tls-max-version", "string", "", "Maximum TLS version: TLS1.2 or TLS1.3; empty means the highest supported."),

  a("auth-token", "string", "simple", "Type of auth token, 'simple' or 'jwt', followed by its options."),
  a("bcrypt-cost", "uint", "10", "Cost factor of bcrypt for hashing passwords, 4 to 31."),
  a("auth-token-ttl", "uint", "300", "Seconds for which a simple token stays valid after its last use."),

  p("enable-pprof", "bool", "false", "In etcd, serves Go's profiles. To profile Kvorum, use the tools of Node.js.", { status: "ignored" }),
  p("metrics", "string", "basic", "'basic', or 'extensive' to add a latency histogram for each gRPC method."),
  p("listen-metrics-urls", "urls", "", "Additional URLs that serve only /metrics, /health, /livez and /readyz."),

  l("logger", "string", "zap", "Only 'zap' is supported, which is etcd's logger."),
  l("log-outputs", "set", "default", "Where the server log goes: stderr (default), stdout or file paths; or only systemd/journal."),
  l("log-level", "string", "info", "Lowest level to log: debug, info, warn, error, panic or fatal."),
  l("log-format", "string", "json", "Format of the server log: 'json' or 'console'."),
  l("enable-log-rotation", "bool", "false", "Rotate the log file. --log-outputs must name exactly one file."),
  l("log-rotation-config-json", "string", ROTATION, "Log rotation settings in JSON: maxsize in MB, maxage in days, maxbackups, localtime and compress."),
  l("warning-unary-request-duration", "duration", "300ms", "Log a warning for each unary request that takes longer than this."),

  t("enable-distributed-tracing", "bool", "false", "Send a span for each sampled request to an OpenTelemetry collector."),
  t("distributed-tracing-address", "string", "localhost:4317", "host:port of the collector: OTLP over gRPC, without TLS."),
  t("distributed-tracing-service-name", "string", "etcd", "Service name in traces."),
  t("distributed-tracing-instance-id", "string", "", "Instance id in traces."),
  t("distributed-tracing-sampling-rate", "int", "0", "Requests traced per million. A caller's traceparent overrides it."),

  f("corrupt-check-time", "duration", "0s", "Interval between corruption checks, which compare the members' data; 0 disables them."),
  f("compact-hash-check-time", "duration", "1m", "Interval between comparisons of the members' compaction hashes, with the feature gate CompactHashCheck."),
  f("compaction-batch-limit", "int", "0", "Maximum number of revisions deleted in one compaction batch; 0 means 1000."),
  f("compaction-sleep-interval", "duration", "0s", "Sleep between compaction batches; 0 means 10ms."),
  f("watch-progress-notify-interval", "duration", "0s", "Interval between a watch's progress notifications, at least 100ms; 0 means 10m."),
  f("warning-apply-duration", "duration", "100ms", "Log a warning for each entry that takes longer than this to apply."),
  f("downgrade-check-time", "duration", "5s", "Interval between status checks during a downgrade."),
  f("bootstrap-defrag-threshold-megabytes", "uint", "0", "Defragment at startup if that would free at least this many megabytes; 0 disables it."),
  f("max-learners", "int", "1", "Maximum number of learners in the cluster. Give all members the same value."),
  f("snapshot-catchup-entries", "uint64", "5000", "Number of entries kept for slow followers when the Raft log is compacted."),

  u("force-new-cluster", "bool", "false", "Start a new one-member cluster from this member's data."),
  u("unsafe-no-fsync", "bool", "false", "Do not sync the WAL to disk. A power loss then loses acknowledged writes."),

  g("config-file", "string", "", "YAML configuration file. Other flags and environment variables are then ignored; the start fails if that would lose a protection or the data directory.", NO_KEY),
  g("version", "bool", "false", "Print the version and exit.", NO_KEY),

  old("cluster-active-size"), old("cluster-remove-delay"), old("cluster-sync-interval"),
  old("config"), old("force"), old("max-result-buffer"), old("max-retry-attempts"),
  old("peer-heartbeat-interval"), old("peer-election-timeout"), old("retry-interval"),
  old("snapshot"), old("v"), old("vv"), old("test.coverprofile"), old("test.outputdir"),
];

export type FlagName = (typeof table)[number]["name"];

/** In the order of `--help`. */
export const flags: readonly Flag<FlagName>[] = table;

const byName = new Map<string, Flag<FlagName>>(flags.map((flag) => [flag.name, flag]));

/** The row of a flag that may stand on the command line. */
export function findFlag(name: string): Flag<FlagName> | undefined {
  const flag = byName.get(name);
  return flag?.fileOnly ? undefined : flag;
}

export function flagNamed(name: FlagName): Flag<FlagName> {
  return byName.get(name)!;
}
