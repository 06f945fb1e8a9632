const MIB = 1024 * 1024;

export const memberBackupLimits = {
  /**
   * WAL bytes parsed in one turn of the event loop: up to 10 ms for small entries. A read takes four
   * turns, and a busy member appends a megabyte in each, so smaller reads would fall behind.
   */
  readBytesMax: 4 * MIB,
  /** With less free space the WAL keeps nothing for the backup: a full disk ends the member. */
  freeBytesMin: 512 * MIB,
  /** The backlog of a member whose WAL is in memory. */
  ephemeralBacklogBytesMax: 64 * MIB,
} as const;
