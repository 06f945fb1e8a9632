/** The revision of a store that is taken over. Source: 2^53, less two years of a hundred thousand writes a second. */
export const IMPORT_REVISION_MAX = 9_000_000_000_000_000;
/** Operations of one commit while a snapshot is imported. Source: etcd's batch limit. */
export const IMPORT_COMMIT_OPS = 10_000;
/** The same in bytes of keys and values; two such commits are in memory at a time. */
export const IMPORT_COMMIT_BYTES = 4 * 1024 * 1024;
/**
 * Bytes of a snapshot that wait in memory for its receiver; more wait in a file. Source: a few turns
 * of the event loop at the pace of a scan.
 */
export const SNAPSHOT_AHEAD_BYTES = 8 * 1024 * 1024;
/**
 * Total milliseconds that a snapshot waits for its receiver before it uses the spool file. Source:
 * writing and reading the file costs more than waiting for a receiver on the same network. Holding
 * a view this long does no harm; etcd holds its view to the end.
 */
export const SNAPSHOT_PATIENCE_MS = 5_000;
/** The same for another member, which has to open an engine and write what it takes into it. */
export const MEMBER_PATIENCE_MS = 60_000;
/**
 * The receiver earns one more millisecond of waiting each time it takes this many bytes. So at 10
 * MB a second it never needs the spool file, which for a large store could fill the member's disk.
 * Source: a network of 100 Mbit/s.
 */
export const SNAPSHOT_BYTES_PER_MS_MIN = 10_000;
/**
 * The file leaves as much of the disk free as it takes, and at least this. Source: four segments of
 * the log.
 */
export const SPOOL_FREE_BYTES_MIN = 256 * 1024 * 1024;
/** It grows by this between two looks at the free space. */
export const SPOOL_STEP_BYTES = 16 * 1024 * 1024;
/**
 * Without space for the file, a receiver that reads nothing this long is given up. Source: as long
 * as another member is waited for.
 */
export const SNAPSHOT_STALL_MS = MEMBER_PATIENCE_MS;
/**
 * While clients send requests, a snapshot pauses this long after each `SNAPSHOT_PAUSE_BYTES`.
 * Source: measured on two cores with 300 changes a second. The median change took 19 ms without
 * pauses and 3 ms with them; the snapshot took twice as long.
 */
export const SNAPSHOT_PAUSE_MS = 4;
export const SNAPSHOT_PAUSE_BYTES = 1024 * 1024;

/** The CPU time of those bytes, in all threads. Source: 2.4 (lmdb) to 4 (leveldb) on an EPYC. */
export const SNAPSHOT_WORK_MS = 3;

/** The longest pause under a CPU limit. Source: twice the rate `SNAPSHOT_BYTES_PER_MS_MIN`. */
export const SNAPSHOT_PAUSE_MS_MAX = 50;
/** How long after a request it still rests. */
export const SNAPSHOT_BUSY_MS = 100;
/**
 * What an arriving snapshot leaves of the free space: this share, up to `bytesMax`. Source: a segment
 * of the log, and as much for what an engine has yet to write.
 */
export const ARRIVAL_RESERVE = { share: 0.1, bytesMax: 128 * 1024 * 1024 } as const;
/** Bytes that arrive between two looks at the free space. Few, since they may be compressed. */
export const ARRIVAL_STEP_BYTES = 256 * 1024;
/** An arriving file above this length grows in such steps. Source: small beside the reserve. */
export const ARRIVAL_GROWTH_BYTES = 16 * 1024 * 1024;
