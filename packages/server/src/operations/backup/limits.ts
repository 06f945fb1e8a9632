const MIB = 1024 * 1024;

export const memberBackupLimits = {
  /**
   * The WAL bytes that are parsed in one turn of the event loop, which takes up to 10 ms for small
   * entries. Smaller reads would fall behind: a read takes four turns, and a busy member appends a
   * megabyte in each.
   */
  readBytesMax: 4 * MIB,
  /**
   * With less free space, the WAL keeps no backlog for the backup, since the member exits if its
   * disk fills up.
   */
  freeBytesMin: 512 * MIB,
  /** The limit on the backlog of a member whose WAL is in memory. */
  ephemeralBacklogBytesMax: 64 * MIB,
  /** How long `check cluster` waits for a member to read the owner record again. */
  reportWaitMs: 1_000,
  /** For this long after a restore, each start of a member logs it. */
  restoreNewsMs: 24 * 3_600_000,
} as const;

/** For an empty member that looks at its backup. */
export const archiveWatchLimits = {
  /** The pause between two looks grows from the one to the other, since S3 bills each request. */
  checkIntervalMsMin: 1_000,
  checkIntervalMsMax: 8_000,
  /** No cluster is founded on the result of an older check. */
  freshMs: 15_000,
  /**
   * An archive without an owner is restored once it has not grown for this long.
   * Source: five uploads' intervals.
   */
  stillMs: 5_000,
  /** The same once it was seen to grow, since the writes of a quiet cluster are further apart. */
  stillAfterGrowthMs: 20_000,
  /** The pause after a failed restore, which doubles with each failure. */
  retryMsMin: 5_000,
  retryMsMax: 300_000,
} as const;
