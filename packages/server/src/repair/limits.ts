/** Limits and intervals of the repair of a member's store. */
export const repairLimits = {
  /** Opens that confirm a library's report. Each may meet only one of several failing reads. */
  reopensMax: 4,
  reopenPauseMs: 250,
  /** The open of a large store may fail only after minutes, so only the first one begins later. */
  reopeningMsMax: 10_000,
  /** A start refuses another repair after this many within `windowMs`: that disk is failing. */
  repairsMax: 2,
  windowMs: 24 * 3_600_000,
  /** Between two rounds over the sources. It doubles after each transfer that fails. */
  retryMs: 500,
  retryMsMax: 60_000,
  /** How often the log repeats why a member waits for a source. */
  reminderMs: 60_000,
  /** How often the log reports a transfer's progress. */
  progressMs: 5_000,
  /** From a donor's consent to the head of its store. Source: two of `handshakeTimeoutMs`. */
  arrivalMs: 20_000,
} as const;

/** Limits of the replay of entries into a store without a member. */
export const replayLimits = {
  /** WAL bytes that are read at a time. */
  readBytesMax: 4 * 1024 * 1024,
  /** A new store with a larger share of unused space is defragmented. */
  unusedShareMax: 1 / 16,
  /** Replay reads a value only to compare it, so a large cache would be wasted. */
  cacheBytes: 8 * 1024 * 1024,
  /** Nobody waits for a response, so replay needs no buffer for bursts. */
  bufferBytes: 16 * 1024 * 1024,
  /** Replay yields to the event loop this often, so that commits and compactions go on. */
  entriesPerTurn: 2_000,
  /** A stopped member's flags are unknown. Source: the defaults of the flags. */
  defaultRules: { minLeaseTtlSeconds: 2, persistsLeaseCheckpoints: false },
} as const;
