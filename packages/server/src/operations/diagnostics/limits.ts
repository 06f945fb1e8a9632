/** Limits of the Diagnostics service and of the map of revision to time. */
export const diagnosticsLimits = {
  /** Usage scans that run at once. They share one thread, so more would only delay all of them. */
  usageScansMax: 2,
  /** Self-checks that run at once. Each opens a connection to every peer. */
  selfChecksMax: 2,
  /**
   * Rows in each list of a usage response. At the maximum, a response is below gRPC's usual 4 MiB.
   */
  usageRows: 20,
  usageRowsMax: 1_000,
  /** A key's versions in one page of KeyHistory, and revisions in one request for times. */
  versions: 100,
  versionsMax: 1_000,
  /** A page ends once its values have this size. With one more value it is below 4 MiB. */
  versionsBytesMax: 2 * 1024 * 1024,

  /** How often a member confirms that it is up to date, and saves new spans. */
  probeIntervalMs: 500,
  /** A time that is less certain than this is unknown. */
  uncertaintyMsMax: 1_500,
  /** A larger difference between the wall clock and the monotonic clock is a step. */
  clockStepMsMin: 500,
  /** 8 MiB in memory and on disk. Covers about two days of uninterrupted writes. */
  spansMax: 262_144,
  /** In a full map, adjacent spans are merged up to this length: two probe intervals. */
  mergedSpanMsMax: 1_200,
  /** The pause after a failed write of the map's file. */
  saveRetryMs: 10_000,
  /** The slowed clients in one response of Traffic. */
  slowedRowsMax: 1_000,
} as const;
