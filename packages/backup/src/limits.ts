const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;

export const backupLimits = {
  /** Time between two uploads. With the upload's own duration, it is what a disaster can lose. */
  shipIntervalMs: 1_000,
  /** A segment ends once it has this many bytes of entries. A few copies are in memory at once. */
  segmentBytes: 6 * MIB,
  /** A part of a base ends once it has this many compressed bytes. */
  partBytes: 4 * MIB,
  /** How often a follower asks the archive how far it goes, while it has newer entries. */
  followIntervalMs: 10_000,
  /** A hung network mount never answers. Source: above the S3 target's own timeout. */
  callTimeoutMs: 90_000,
  /** How long a stopping leader tries to upload its last entries. */
  stopTimeoutMs: 2_000,

  /**
   * A new base is due when replay would read this much, or the store's size if that is more.
   * Source: about a million small entries, or 20 s of replay.
   */
  replayBytesMin: 256 * MIB,
  /** What a segment counts for beside its entries, since each costs a round trip to restore. */
  segmentCostBytes: 64 * 1024,
  /** A base is also due after this time or half the retention, if anything was written. */
  baseAgeMsMax: 24 * 60 * MINUTE_MS,
  /** Pause after a failed base, which has cost a scan of the store. */
  baseRetryMs: 10_000,
  retentionIntervalMsMax: 10 * MINUTE_MS,

  /** How many ages of bases a segment passes on. Any other base counts as old as the next one. */
  segmentAgesMax: 16,
  /** How often retention repeats that it keeps what has expired by the wall clock. */
  holdLogIntervalMs: 24 * 60 * MINUTE_MS,
  /** The most that one tick adds to a member's uptime. */
  tickMsMax: MINUTE_MS,
  /** The uptime that a crash of an idle member can lose. */
  stateSaveIntervalMs: MINUTE_MS,
  /** Times that run backwards by more are a clock step. Source: a revision's may be 1.5 s late. */
  clockStepMsMin: 2_000,
  /** A base's time is read after the store's flush, and a reader has another machine's clock. */
  clockSkewMsMax: MINUTE_MS,
  /** How far from its time a restore looks for the jump that a clock step may have undone. */
  gapSearchMs: 60 * MINUTE_MS,
  /** How many segments `list` reads to find clock steps: some ten seconds on S3. */
  listedSegmentsMax: 5_000,

  /** A reader's first wait after a transient failure. It doubles up to the second value. */
  retryDelayMsMin: 250,
  retryDelayMsMax: 15_000,
  /** A reader gives up a call that has kept failing for this long. */
  retryMsMax: 2 * MINUTE_MS,

  /** Retention gives up a run after this many refused deletions. */
  refusedRemovalsMax: 256,
  /** How often an idle leader checks that the target still has its last object. */
  headCheckIntervalMs: 10_000,
  /** The time between two audits grows from this to retention's interval, since listings cost. */
  auditIntervalMsMin: 5_000,
  /** How often a reader starts over because retention has removed what it was reading. */
  readAttemptsMax: 5,

  /** Marks of unshipped entries in memory. Beyond this, every second one is dropped. */
  marksMax: 50_000,
  /** Objects that are read or removed concurrently, to hide the target's latency. */
  requestsInFlight: 16,
  /** Bound on the stored bytes of prefetched objects, unless there is only one. */
  prefetchBytes: 16 * MIB,
  /** An unchanged error is logged again after this time. */
  errorLogIntervalMs: MINUTE_MS,
} as const;
