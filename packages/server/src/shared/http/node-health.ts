export type AlarmName = "NOSPACE" | "CORRUPT" | "UNKNOWN";

/** What the HTTP health endpoints need from the node. */
export interface NodeHealth {
  /** Every alarm raised in the cluster; a kind stands once for each member that raised it. */
  alarms(): readonly AlarmName[];
  /** Whether a leader is known. */
  hasLeader(): boolean;
  isLearner(): boolean;
  /** Why the member serves no clients although its ports are open, if its cluster is fenced. */
  fence?(): string | undefined;
  /** Reads something from the local store. @throws an error whose message is shown */
  serializableRead(): Promise<void>;
  /** Reads through the cluster. @throws an error whose message is shown, also on the time-out */
  linearizableRead(timeoutMs: number): Promise<void>;
  /** One line each on the state of the store, for /readyz; absent: nothing to say. */
  storeRemarks?(): { readonly corruption: string | undefined; readonly repair: string | undefined };
  versions(): NodeVersions;
  /** The metrics in Prometheus' text format. */
  metricsText(): Promise<string>;
  /**
   * The variables of /debug/vars, by name, as values for JSON: "cmdline", "memstats",
   * "file_descriptor_limit", "raft.status". See `processDebugVars` for all but the last.
   */
  debugVars(): Readonly<Record<string, unknown>>;
}

export interface NodeVersions {
  /** "3.7.5" */
  readonly server: string;
  /** "3.7.0"; undefined while the cluster has not decided. */
  readonly cluster: string | undefined;
  /** "3.7.0"; undefined while the store has none. */
  readonly storage: string | undefined;
}
