const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;

export const backupLimits = {
  /**
   * The time between two uploads. A disaster loses at most this, plus the duration of an upload.
   */
  shipIntervalMs: 1_000,
  /** A segment ends once it has this many bytes of entries. A few copies are in memory at once. */
  segmentBytes: 6 * MIB,
  /** A part of a base ends once it has this many compressed bytes. */
  partBytes: 4 * MIB,
  /** How often a follower checks where the archive ends, while it has newer entries than that. */
  followIntervalMs: 10_000,
  /**
   * The timeout of a call to the target, since a hung network mount never responds.
   * Source: longer than the S3 target's own timeout.
   */
  callTimeoutMs: 90_000,
  /** How long a stopping leader uploads its last entries. */
  stopTimeoutMs: 15_000,
  /** It gives up sooner if no upload ends for this long. Source: a whole segment at 1 MB a second. */
  stopStallMs: 7_000,
  /** The pause after a failed upload of a stopping member that is to release the archive. */
  stopRetryMs: 250,

  /** How often the member that uploads checks the owner record, and signs. */
  signIntervalMs: 10_000,
  /** How often the other members check it. They find it renewed, unless that member is gone. */
  ownerCheckIntervalMs: 11_000,
  /** No member uploads or begins to serve on an older check. */
  ownerCheckAgeMsMax: 15_000,
  /**
   * An owner counts as gone once its record has stood still for this long. If the member that signs
   * is lost, another one signs within two of its checks.
   */
  signStillMs: 30_000,
  /** After a slower read of the record, that time begins anew: the owner's write may be as slow. */
  signReadMsMax: 5_000,
  /** How long a starting member waits for the owner record. */
  startWaitMs: 3_000,
  /** The owner record lists this many restores, and the clusters that they have fenced. */
  recordedRestoresMax: 100,

  /**
   * A new base is due when replay would read this much, or the store's size if that is more.
   * Source: about a million small entries, or 20 s of replay.
   */
  replayBytesMin: 256 * MIB,
  /**
   * The cost that each segment adds to a replay beyond its entries, since it takes a round trip.
   */
  segmentCostBytes: 64 * 1024,
  /** A base is also due after this time or half the retention, if anything was written. */
  baseAgeMsMax: 24 * 60 * MINUTE_MS,
  /** The pause after a failed base. It is long because each try scans the store. */
  baseRetryMs: 10_000,
  retentionIntervalMsMax: 10 * MINUTE_MS,

  /**
   * The maximum number of base ages in a segment's header. A base that is left out gets the next
   * newer one's age.
   */
  segmentAgesMax: 16,
  /**
   * How often retention repeats its warning that it keeps bases that only the wall clock has
   * expired.
   */
  holdLogIntervalMs: 24 * 60 * MINUTE_MS,
  /** One tick adds at most this much to a member's uptime, in case the monotonic clock leaps. */
  tickMsMax: MINUTE_MS,
  /**
   * How often the state file is saved while idle. A crash loses at most this much recorded uptime.
   */
  stateSaveIntervalMs: MINUTE_MS,
  /**
   * If times run backwards by more than this, the clock was set back.
   * Source: a revision's recorded time may be up to 1.5 s late.
   */
  clockStepMsMin: 2_000,
  /**
   * A recorded time may be this much later than expected before the clock counts as wrong. The
   * tolerance is needed for a base that doesn't say how long its store took to flush, and because a
   * reader compares recorded times with its own machine's clock.
   */
  clockSkewMsMax: MINUTE_MS,
  /**
   * How far around the requested time a restore searches for a forward jump of the clock, if it has
   * found a step back; see `checkClock`.
   */
  gapSearchMs: 60 * MINUTE_MS,
  /**
   * `backup list` reads at most this many segments to find clock steps. That takes about ten
   * seconds on S3.
   */
  listedSegmentsMax: 5_000,

  /** A reader's first wait after a transient failure. It doubles up to `retryDelayMsMax`. */
  retryDelayMsMin: 250,
  retryDelayMsMax: 15_000,
  /** A reader gives up a call that has kept failing for this long. */
  retryMsMax: 2 * MINUTE_MS,

  /** Retention gives up a run after this many refused deletions. */
  refusedRemovalsMax: 256,
  /** How often an idle leader checks that the target still has its last object. */
  headCheckIntervalMs: 10_000,
  /**
   * The first interval between audits. It grows to retention's interval, because listings are
   * costly.
   */
  auditIntervalMsMin: 5_000,
  /**
   * The maximum number of attempts at a read while retention keeps removing the objects it needs.
   */
  readAttemptsMax: 5,

  /**
   * The maximum number of marks kept in memory for entries that are not uploaded yet. Above this
   * limit, every second mark is dropped.
   */
  marksMax: 50_000,
  /** Objects that are read or removed concurrently, to hide the target's latency. */
  requestsInFlight: 16,
  /** Limits the stored size of all prefetched objects. A single object may be larger. */
  prefetchBytes: 16 * MIB,
  /** A job that keeps failing logs its error at most once in this interval. */
  errorLogIntervalMs: MINUTE_MS,
} as const;
