/** When a member reclaims space. A share is a fraction of the quota. */
export const spaceLimits = {
  /** Pause between two checks of the store's size. Source: the interval of the engine's commits. */
  checkEveryMs: 100,
  /** A member ends its NOSPACE at or below this share, so that the next writes don't raise it. */
  fullShare: 0.95,
  /** Below this share, unused space is left to the engine, which may use it again. */
  nearShare: 2 / 3,
  /** A defragmentation stops yielding to requests when writes take this much of the free space. */
  urgentGrowth: 0.05,
  /** No compaction or defragmentation is started for less than this share. */
  gainShareMin: 0.02,
  /** This fraction of a store may be unused, if it was compacted before it was opened. */
  unknownShare: 0.1,
  /** Below this share, an engine's fixed overhead hides how much it takes for a record. */
  measurableShare: 0.25,
  /** Until then, an engine is assumed to take at most this much for each byte of the records. */
  unmeasuredFactorMax: 2,
  /** The most that an engine is believed to take for each byte of the records. */
  overheadFactorMax: 8,
  /** However large the refused write was, a NOSPACE ends a little below this share. */
  leftShareMin: 0.75,
  /** The keys are measured again after writes of this fraction of the store. */
  keyScanGrowth: 0.25,
  /** What a tombstone takes beside its key. Source: a revision key of 18 bytes, and the field's tag. */
  tombstoneOverheadBytes: 20,
  /** The pause after a defragmentation that failed or did not help. It doubles each time. */
  retryMsMin: 5_000,
  retryMsMax: 600_000,
  /** Pause between two requests for a peer's capacity, and for that of an etcd far from it. */
  askPeersEveryMs: 1_000,
  askEtcdEveryMs: 60_000,
  /** A peer's capacity is stored again when it has changed by this fraction. */
  storedChangeMin: 0.05,
  /** What etcd takes for each byte of the records. Source: a value of 2.1 kB takes a page. */
  etcdOverheadFactor: 2,
  /** The automatic NOSPACE of a member is ended by the others once it is away for this long. */
  absentMs: 8_000,
} as const;

/** How a member divides its disk. */
export const diskLimits = {
  /** The longest pause between two measurements. Half a segment of writes ends it, too. */
  measureEveryMs: 1_000,
  /** The WAL takes at most this fraction of its own size plus the free space. */
  walDiskShare: 1 / 4,
  /** Otherwise it may be as large as the quota, or this large. */
  walBytesMin: 256_000_000,
  /** A follower's unapplied entries take at most this fraction of the free space. */
  unappliedShare: 1 / 8,
  /** Segments are cut early, so that this many fit into the WAL's bound, but not below this size. */
  walSegments: 8,
  segmentBytesMin: 256 * 1024,
  /** What stays free beside a large store and its copy. It exceeds `reserveBytesMax`. */
  copyMarginBytes: 180_000_000,
  /** The reserve for each byte that the store uses: a copy, and the pages of a compaction. */
  reserveFactor: 1.25,
  /** Source: a step of LevelDB's defragmentation needs 128 MiB. */
  reserveBytesMax: 160 * 1024 * 1024,
  /** Added to every reserve. Source: two of the largest requests, and LMDB's empty copy. */
  reserveBytesMin: 4 * 1024 * 1024,
  /** Disk space for each byte of a write, which goes into the WAL and into the store. */
  writeFactor: 2,
  /** With less spare space, each write is checked, and the member asks about the others' disks. */
  lowBytes: 1024 ** 3,
  /** A peer outlasts this member if it can take this many more bytes of writes. */
  peerLeadBytes: 16 * 1024 * 1024,
  /** A NOSPACE ends only when this many bytes fit beside the refused write. */
  endMarginBytes: 512 * 1024,
  /** Without an alarm, a store is defragmented for its disk only if this fraction is unused. */
  unusedShareMin: 0.2,
} as const;
