/** One key of the discovery service. */
export interface DiscoveryKeyValue {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

/** The calls that discovery makes to another etcd. Every method throws on a time-out. */
export interface DiscoveryKv {
  get(key: string): Promise<DiscoveryKeyValue | undefined>;
  /** All keys that begin with `prefix`. */
  list(prefix: string): Promise<readonly DiscoveryKeyValue[]>;
  put(key: string, value: string): Promise<void>;
  close(): void;
}
