/** Limits of the audit log. All are our own choice. */
export const auditLimits = {
  /** Lines are handed to the writer thread this often. A crash loses those of the last period. */
  flushMs: 50,
  /** Characters that may wait for the disk: about 50,000 lines. Further lines are dropped. */
  queuedCharactersMax: 8 * 1024 * 1024,
  /** The server log reports dropped lines at most this often. */
  reportIntervalMs: 10_000,
  /** Lines that may wait for their token to be verified. Further lines name no user. */
  unverifiedLinesMax: 1_000,
  /** How long a stop waits for the disk. */
  closeMsMax: 3_000,
} as const;
