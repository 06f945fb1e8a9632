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
  /** Once all clients' waiting calls hold as much as that budget, each client's may hold this. */
  waitingBytesMin: 64 * 1024,
  /** The keys whose sizes are added up for the estimate of a response. */
  estimatedKeysMax: 1_000,
  /** About what a response has beside its records. */
  responseHeaderBytes: 48,
  /** The estimate of a response whose size is unknown, as a fraction of a second's worth. */
  unknownResponseFraction: 1 / 2,
  /** An unlock passes at once only with a request and a response up to these sizes. */
  release: { requestBytesMax: 16 * 1024, responseBytesMax: 1_024 },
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
  /**
   * Under a full prefix, a write may still add `keyBytesMax` to an existing key, since Kubernetes
   * marks an object before it deletes it. That ends `fraction` above the use that was found full.
   */
  grace: { keyBytesMax: 1_024, fraction: 1 / 10 },
  /** A record is at most this much longer than its put: a revision key, and three numbers. */
  recordOverheadBytes: 48,
} as const;
