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
} as const;
