/** Bounds of the consensus core that no option sets. */
export const raftLimits = {
  /** Read requests waiting for a quorum; further ones are refused. Source: own choice. */
  pendingReadsMax: 65_536,
  /** Dead slots that the log keeps before it shrinks its array. Source: measured, 8 KiB. */
  deadSlotsMin: 1_024,
  /**
   * A probe with more bytes of entries is repeated without them. Source: own choice; ten copies a
   * second take a third of a link of 1 Mbit/s.
   */
  repeatedProbeBytesMax: 4_096,
} as const;
