/** When a member reclaims space. A share is a fraction of the quota. */
export const spaceLimits = {
  /** Pause between two checks of the store's size. Source: the interval of the engine's commits. */
  lookEveryMs: 100,
  /** A member ends its NOSPACE at or below this share, so that the next writes don't raise it. */
  fullShare: 0.95,
  /** Below this share, unused space is left to the engine, which may use it again. */
  nearShare: 2 / 3,
  /** A defragmentation stops yielding to requests when writes take this much of the free space. */
  urgentGrowth: 0.05,
  /** No compaction or defragmentation is started for less than this share. */
  gainShareMin: 0.02,
  /** This fraction of a store may be unused, if it was compacted before it was opened. */
  unknownShare: 0.1,
  /** Below this share, an engine's fixed overhead hides how much it takes for a record. */
  measurableShare: 0.25,
  /** The most that an engine is believed to take for each byte of the records. */
  overheadFactorMax: 8,
  /** However large the refused write was, a NOSPACE ends a little below this share. */
  leftShareMin: 0.75,
  /** The pause after a defragmentation that failed or did not help. It doubles each time. */
  retryMsMin: 5_000,
  retryMsMax: 600_000,
  /** Pause between two requests for a peer's capacity, and for the quota of one that is etcd. */
  askPeersEveryMs: 1_000,
  askEtcdEveryMs: 60_000,
  /** What etcd takes for each byte of the records. Source: bbolt's pages are 50 to 90 % full. */
  etcdOverheadFactor: 1.5,
} as const;
