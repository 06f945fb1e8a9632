/**
 * The web console's endpoints beyond etcd's JSON API. A host is a member, or `kvorumctl ui`.
 *
 * ```
 * GET  /ui/api/host                                      -> HostResponse
 * GET  /ui/api/summary                                   -> SummaryResponse
 * GET  /ui/api/diagnostics                               -> DiagnosticsResponse
 * GET  /ui/api/members                                   -> MembersResponse
 * GET  /ui/api/samples?after=TIME                        -> SamplesResponse
 * POST /ui/api/members/<id>/v3/maintenance/<verb>        -> as /v3/maintenance/<verb> of that member
 * POST /ui/api/members/<id>/v3/diagnostics/<verb>        -> as /v3/diagnostics/<verb> of that member
 * ```
 *
 * Each takes the token from `/v3/auth/authenticate` in the `Authorization` header, as `/v3/` does.
 * Errors have the same status and body as those of `/v3/`: `RefusalResponse`. Ids are decimal digits,
 * as in the JSON API. Null stands for what the host can't know.
 */
export interface HostResponse {
  readonly kind: "member" | "kvorumctl";
  /** The host's version of Kvorum, such as "1.2.3". */
  readonly version: string;
  /** The commit of the host's build: "1a2b3c4", "1a2b3c4-dirty" or "unknown". */
  readonly commit: string;
  /** What the host is connected to: client URLs, or `--endpoints` as they were given. */
  readonly endpoints: readonly string[];
  /** The member that serves the console, or null for `kvorumctl ui`. */
  readonly memberId: string | null;
  /** Null while no member responds. */
  readonly isAuthEnabled: boolean | null;
  /**
   * The user that the host acts as when a request has no token: the name from `--user`. If null and
   * authentication is on, the console must sign in first.
   */
  readonly user: string | null;
}

/** What every view shows of the cluster. */
export interface SummaryResponse {
  /** Whether the member that responds knows a leader. If not, it may be cut off and behind. */
  readonly hasLeader: boolean;
  readonly revision: number;
  /** `memberName` is empty if it is unknown. */
  readonly alarms: readonly (RaisedAlarm & { readonly memberName: string })[];
}

export interface DiagnosticsResponse {
  /** A member that serves the Diagnostics service; null if none of those that respond does. */
  readonly memberId: string | null;
}

export interface MembersResponse {
  readonly clusterId: string;
  /** In the order of their names. */
  readonly members: readonly MemberReport[];
  readonly alarms: readonly RaisedAlarm[];
}

export interface MemberReport {
  readonly id: string;
  /** Empty as long as the member has never started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  /** "lmdb", "leveldb", "sqlite", "memory" or the name of one's own; "bbolt" of an etcd. */
  readonly engine: string | null;
  /** Null unless the member runs with `--backup-url`. */
  readonly backup: BackupResponse | null;
  /** Null if its metrics could not be read. */
  readonly integrity: IntegrityResponse | null;
  /** Whether it reports no error but alarms and, unless a learner, serves a linearizable read. */
  readonly isHealthy: boolean;
  /** Why it is not healthy, or what else is wrong, in a sentence; null: nothing. */
  readonly problem: string | null;
  /** Null when it did not respond. */
  readonly status: MemberStatus | null;
}

/** Corruption and repairs of a member's store; each field is null if it does not apply. */
export interface IntegrityResponse {
  /** The error, while the member serves from a corrupt store. */
  readonly corruption: string | null;
  /** The reason, while it repairs its store. */
  readonly repairing: string | null;
  readonly lastRepair: {
    readonly timeMs: number;
    readonly reason: string;
    readonly source: string;
  } | null;
}

export interface MemberStatus {
  /** The version of etcd's API, such as "3.7.5". */
  readonly version: string;
  readonly sizeBytes: number;
  readonly sizeInUseBytes: number;
  /** Above this size writes are refused; null: unknown. */
  readonly quotaBytes: number | null;
  /** The revision of the member's store. */
  readonly revision: number;
  readonly term: number;
  /**
   * The index of the newest committed entry. `appliedIndex` lags behind it, and a slow member's
   * lags behind the others'.
   */
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly isDefragmenting: boolean | null;
  /** How far it is; null when none runs, and for an etcd, which does not tell. */
  readonly defragmentation: DefragmentProgress | null;
}

export interface BackupResponse {
  /** Whether this member uploads. The leader does; the others only look at the archive. */
  readonly isActive: boolean;
  /**
   * The age of the oldest entry that is not known to be archived; 0 if there is none. It is null
   * after a start, until the member has seen the archive catch up.
   */
  readonly lagSeconds: number | null;
  /** The newest that is archived. */
  readonly revision: number | null;
  /** Null unless the backup is failing now. */
  readonly lastError: string | null;
}

export interface DefragmentProgress {
  readonly doneBytes: number;
  /** Above 0. */
  readonly totalBytes: number;
}

export interface RaisedAlarm {
  readonly memberId: string;
  readonly alarm: "NOSPACE" | "CORRUPT";
}

/**
 * The newest 15 minutes. A host takes samples as long as somebody asks for them, and a minute
 * longer, so the first response is empty or has a single sample.
 */
export interface SamplesResponse {
  /** Between two samples. Asking more often is of no use. */
  readonly intervalMs: number;
  /** The host's clock now. */
  readonly timeMs: number;
  readonly members: readonly MemberSamples[];
}

export interface MemberSamples {
  readonly id: string;
  readonly name: string;
  readonly engine: string | null;
  /** Why the newest sample is missing, or null. */
  readonly problem: string | null;
  /** Oldest first; only those after the query's `after`. A gap means that nothing is known. */
  readonly samples: readonly Sample[];
}

/** What happened between the sample before it and this one. */
export interface Sample {
  /** On the host's clock, since 1970. */
  readonly timeMs: number;
  readonly putsPerSecond: number;
  readonly deletesPerSecond: number;
  readonly rangesPerSecond: number;
  readonly txnsPerSecond: number;
  /** From a request's arrival to its response; etcd says it since 3.6. */
  readonly requests: Durations | null;
  /** Syncs of the log. */
  readonly logSyncs: Durations | null;
  /** Commits of the engine. */
  readonly commits: Durations | null;
  /** The process's resident memory. */
  readonly memoryBytes: number | null;
  readonly sizeBytes: number | null;
}

/** Durations of the operations that ended between two samples; replaced by null if none did. */
export interface Durations {
  readonly count: number;
  readonly meanMs: number;
  /** Estimated from the buckets of a histogram, as Prometheus does it. */
  readonly p99Ms: number;
}

/** An error in the JSON API's format; `code` is the gRPC status. */
export interface RefusalResponse {
  readonly code: number;
  readonly message?: string;
}
