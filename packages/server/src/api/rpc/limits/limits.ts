/** The bounds of --limits-file itself. Source of all: this project's choice. */
export const limitBounds = {
  /** The entries of each section. Every limit has its own series in the metrics. */
  entriesMax: 1_000,
  /** The file is parsed on the event loop, and an entry needs less than 200 bytes. */
  fileBytesMax: 512 * 1024,
  /** How often the file is checked, and the use of the rates is measured. */
  checkIntervalMs: 1_000,
  /** How long a call waits for its client's rate. Most clients give up after 5 s. */
  waitMsMax: 3_000,
  /** The fraction of its remaining time that a call may wait, so that its client sees the refusal. */
  deadlineFraction: 0.9,
  /** What one client's waiting calls may hold, as a fraction of the budget for proposals. */
  waitingFraction: 1 / 8,
  /** The heap of a waiting call, without its request. */
  waitingCallBytes: 2_048,
  /** How long `kvorumctl top` shows a slowed client, and an idle one is remembered. */
  recentMs: 60_000,
  /** The deleted keys that count in a transaction's favour. Each is looked up on the event loop. */
  creditedKeysMax: 10_000,
  /**
   * While a prefix is at most `useFraction` full, a write is reserved at an upper bound of its
   * growth, which needs no lookup. Such bounds may take `inFlightFraction` of the limit.
   * Source: with the lookups, a put took a third more CPU time.
   */
  rough: { useFraction: 7 / 8, inFlightFraction: 1 / 64 },
  /** A record is at most this much longer than its put: a revision key, and three numbers. */
  recordOverheadBytes: 48,
} as const;
