/** Limits and intervals of the repair of a member's store. */
export const repairLimits = {
  /**
   * The maximum number of times that a store is reopened to confirm a library's report of
   * corruption. A transient fault may fail several reads, and an open may stop at the first failed
   * read. So several opens in a row can fail on an intact store.
   */
  reopensMax: 4,
  reopenPauseMs: 250,
  /**
   * No reopen begins later than this after the first failure, because opening a large store may
   * take minutes.
   */
  reopeningMsMax: 10_000,
  /**
   * After this many repairs within `windowMs`, a member refuses another, since its disk is failing.
   */
  repairsMax: 2,
  windowMs: 24 * 3_600_000,
  /** The pause between two rounds over the sources. It doubles after each failed transfer. */
  retryMs: 500,
  retryMsMax: 60_000,
  /** How often the log repeats why a member waits for a source. */
  reminderMs: 60_000,
  /** How often the host is told a repair's status. */
  progressMs: 5_000,
  /**
   * How long a donor may take from agreeing to send its store until the first bytes arrive.
   * Source: twice `handshakeTimeoutMs`.
   */
  arrivalMs: 20_000,
} as const;
