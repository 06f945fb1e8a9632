export const v2Limits = {
  /** Changes that are kept for watches that begin in the past. Source: etcd's v2 store. */
  historyEvents: 1_000,
  /** The same in characters of their keys and values, which are on the heap. Source: a choice. */
  historyCharactersMax: 16_000_000,
  /** The same in bytes of their records, which a start reads. Source: as in memory. */
  storedEventsBytesMax: 16_000_000,
  /** The most that those records take of the quota, or of a prefix's limit. Source: a choice. */
  storedEventsFraction: 1 / 20,
  /** Changes from this member's clients that may be queued; more are refused. */
  changesWaitingMax: 10_000,
  /** Changes or expiries in one transaction. Source: each takes three of its 128 operations. */
  batchChangesMax: 40,
  /** Bytes of a transaction with more than one of them. Source: a choice. */
  batchBytesMax: 256 * 1024,
  /** Attempts of a change before its member asks the others to yield. */
  quietAttempts: 2,
  /**
   * How long they wait for its change, in durations of their own last change. Source: a leader's
   * change takes one round trip, a follower needs two attempts of two each, and two are spare.
   */
  yieldChanges: 6,
  /** The least of that wait. Source: a choice; the other member may be slower than this one. */
  yieldMinMs: 200,
  /** The most of that wait. Source: well below a request's time-out, 7 seconds by default. */
  yieldMaxMs: 2_000,
  /** Heap of a key or directory beside its path and value. Source: an estimate. */
  nodeBytes: 250,
  /** Segments in a written path. Source: each takes two of a transaction's 128 operations. */
  pathNamesMax: 60,
  /** Bytes of a form. Source: Go's ParseForm. */
  formBytesMax: 10 * 1024 * 1024,
  /** The JSON with a member's URLs, which is parsed whole. Source: a choice. */
  memberJsonCharactersMax: 64 * 1024,
  /** Fields of a form. Source: a choice; the API knows 14. */
  formFieldsMax: 10_000,
  /** How often keys that have expired are looked for. Source: etcd's SYNC entries. */
  expiryCheckMs: 500,
  /** How long a follower leaves the removal of expired keys to the leader. */
  expiryGraceMs: 2_000,
  /** Batches of expiries in one turn. Source: a choice; at 20 ms each, changes wait 0.6 s more. */
  expiryWritesMax: 32,
  /** Bytes of events that a slow client of a stream may have waiting; more end it. */
  unsentBytesMax: 16 * 1024 * 1024,
  /** Keys that are read at once when the content is loaded. */
  loadKeys: 1_000,
  /** How long requests wait for that at the start. */
  loadWaitMs: 5_000,
  /** How long a stored change may take to reach the replica before it reloads everything. */
  changeWaitMs: 2_000,
  /** Pause before the content is loaded again, when it could not be. */
  reloadDelayMs: 500,
} as const;
