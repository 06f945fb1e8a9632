/** Limits of the web console's host. */
export const uiLimits = {
  /**
   * Between two samples of a member, each of which costs it a scrape of its metrics: 5 ms or so.
   */
  sampleIntervalMs: 5_000,
  /** What is kept of each member: 15 minutes. */
  samplesMax: 180,
  /** The console counts as unwatched after this long without a request for samples. */
  unseenMs: 60_000,
  /**
   * Concurrent requests from the console, each of which may query every member; more are refused.
   */
  questionsMax: 64,
  /** For one question to another member; etcdctl's --command-timeout. */
  askTimeoutMs: 5_000,
  /** A request that is passed on to another server; clientv3's defaultClientMaxSendSize. */
  relayedBytesMax: 2 * 1024 ** 2,
  /** For the metrics of a member that has just failed to respond, and may have used up a timeout. */
  secondTryMs: 1_000,
} as const;
