const MIB = 1024 * 1024;

export const memberBackupLimits = {
  /** WAL bytes parsed in one turn of the event loop. Source: about 2 ms for small entries. */
  readBytes: MIB / 2,
  /** With less free space the WAL keeps nothing for the backup: a full disk ends the member. */
  freeBytesMin: 512 * MIB,
  /** The backlog of a member whose WAL is in memory. */
  ephemeralBacklogBytesMax: 64 * MIB,
  /** Replay reads a value only to compare it, so a large cache would be wasted. */
  replayCacheBytes: 8 * MIB,
  /** Replay yields to the event loop this often, so that commits and compactions go on. */
  replayEntriesPerTurn: 2_000,
} as const;
