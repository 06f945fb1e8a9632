/** Limits for replaying entries into a store while no member runs on it. */
export const replayLimits = {
  /** WAL bytes that are read at a time. */
  readBytesMax: 4 * 1024 * 1024,
  /** A new store with a larger share of unused space is defragmented. */
  unusedShareMax: 1 / 16,
  /** Replay reads a value only to compare it, so a large cache would be wasted. */
  cacheBytes: 8 * 1024 * 1024,
  /** Replay has no clients whose bursts it must absorb, so a small write buffer will do. */
  bufferBytes: 16 * 1024 * 1024,
  /**
   * Replay yields to the event loop after this many entries, so that commits and compactions run.
   */
  entriesPerTurn: 2_000,
  /** The rules for a stopped member, whose flags are unknown. Source: the defaults of the flags. */
  defaultRules: { minLeaseTtlSeconds: 2, persistsLeaseCheckpoints: false },
} as const;
