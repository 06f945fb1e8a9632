/** When automatic compactions run. */
export const compactionLimits = {
  /** The longest pause between two compactions of mode "periodic". Source: etcd v3compactor. */
  intervalMsMax: 3_600_000,
  /** Looks within such a pause. Source: etcd v3compactor retryDivisor. */
  checksPerInterval: 10,
  /** Pause between two compactions of mode "revision". Source: etcd v3compactor revInterval. */
  revisionIntervalMs: 300_000,
  /** In mode "space", past revisions may take this fraction of the space that live keys leave. */
  historyShareMax: 0.6,
  /** Unless the store grows, a scan of its history is followed by a pause so many times as long. */
  scanPauseFactor: 100,
  scanPauseMsMin: 1_000,
} as const;
