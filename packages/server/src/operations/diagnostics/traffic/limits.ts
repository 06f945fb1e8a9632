/** Limits of the traffic counters. All are our own choice. */
export const trafficLimits = {
  /** The window consists of buckets, so it covers between 55 and 60 seconds. */
  windowMs: 60_000,
  bucketMs: 5_000,
  /** Rows of a bucket's table. Full tables of all buckets together take about 8 MB. */
  rowsMax: 1_024,
  /** Rows while a report merges the buckets and adds the watchers. */
  mergedRowsMax: 16_384,
  prefixBytesMax: 128,
  userCharactersMax: 128,
  /**
   * A connection's small, successful calls beyond this many in a bucket are sampled. Counting each
   * of them took 10 to 20 % of the CPU time of a cached read.
   */
  exactCallsMax: 1_000,
  /** A sampled call stands for 1 to this many calls. */
  sampleGapMax: 64,
  /** Once the prefix table has overflowed, one in this many requests to rare prefixes is counted. */
  prefixSampleOneIn: 32,
  reportedRowsDefault: 20,
  reportedRowsMax: 1_000,
  /** Watchers that a report counts in one turn of the event loop. */
  watchersPerTurn: 5_000,
} as const;
