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
  /** Replay reads a value only to compare it, so a large cache would be wasted. */
  replayCacheBytes: 8 * MIB,
  /** Nobody waits for a response, so replay needs no buffer for bursts. */
  replayBufferBytes: 16 * MIB,
  /** Replay yields to the event loop this often, so that commits and compactions go on. */
  replayEntriesPerTurn: 2_000,
  /** A stopped member's flags are unknown. Source: the defaults of the flags. */
  defaultRules: { minLeaseTtlSeconds: 2, persistsLeaseCheckpoints: false },
} as const;
