/** The longest key of any bucket. Source: bbolt's MaxKeySize, which etcd's backend has. */
export const KEY_BYTES_MAX = 32_768;

/** The most records of one scan batch. Source: the port; it bounds the time between two yields. */
export const SCAN_BATCH_RECORDS_MAX = 4_096;

/** A scan batch ends with the record that reaches this. Source: the port. */
export const SCAN_BATCH_BYTES_MAX = 1 << 20;

/**
 * The range of keys per commit for which pages are prefetched. Fewer keys wait only milliseconds in
 * total. With more, their pages (two or three each) might be evicted before they are used.
 */
export const READ_AHEAD_KEYS_MIN = 32;
export const READ_AHEAD_KEYS_MAX = 10_000;

/**
 * A compaction's prefetch reads across gaps of up to `bytes`, in requests of up to
 * `requestBytesMax`. Source: on a volume of 3,000 IOPS and 125 MiB/s a request costs as much as 43
 * KiB.
 */
export const READ_AHEAD_GAP = { bytes: 32 << 10, requestBytesMax: 128 << 10 } as const;

/** Pages of one tree level that are prefetched at a time: 32 MiB at 4 KiB a page, without gaps. */
export const READ_AHEAD_PAGES_MAX = 8_192;

/**
 * How long a group of background prefetch hints may wait in the disk queue. Source: an estimate of
 * a few synced writes of an SSD.
 */
export const HINT_QUEUE_MS = 3;

/** A faster read hit the page cache. Source: an estimate of an SSD's fastest read. */
export const HINT_WAIT_MS_MIN = 0.05;

/** Hints per group. Source: two of the largest fill a queue of 128, common on Linux disks. */
export const HINT_GROUP_MIN = 4;
export const HINT_GROUP_MAX = 64;

/** Consecutive late groups of the smallest size before the disk is remeasured. Our own choice. */
export const HINT_LATE_GROUPS_MAX = 32;

/** One in this many reads is sampled for disk IO, which costs two system calls. */
export const COLD_READS_SAMPLE_PERIOD = 64;

/**
 * The least time between two such samples. Source: the calls take up to 20 us, a tenth of what that
 * many reads take from memory. Reads from a disk take longer than this interval.
 */
export const COLD_READS_SAMPLE_INTERVAL_MS = 2;

/**
 * Prefetching pays while each key reads this many 512-byte blocks from disk: a page per eight keys.
 * Source: prefetching costs an estimated 10 us per key; a page from disk measured up to 100.
 */
export const COLD_READS_BLOCKS_MIN = 1;

/** Keys per such decision. Fewer might all be cached by chance, since writes come one by one. */
export const COLD_READS_JUDGED_KEYS = 256;

/**
 * The most pages on the path to a key; corruption may form a cycle. Source: SQLite's depth limit.
 */
export const READ_AHEAD_LEVELS_MAX = 20;

/**
 * The most open views of one store; the next waits until one is closed. Each takes an LMDB reader
 * slot or a SQLite connection, and some file descriptors. Source: views are read at the engine's
 * speed, however slow a client is, so more of them means that the disk is behind.
 */
export const VIEWS_MAX = 1_000;

/**
 * Bytes committed between two measurements of a store's files. Source: LevelDB's default file size.
 */
export const MEASURE_BYTES = 2 << 20;

/**
 * A defragmentation step needs this many times its size in free disk space. It writes more than its
 * size: SQLite also rewrites pages that point to moved ones, and LevelDB the overlapping tables.
 */
export const STEP_FREE_SPACE_FACTOR = 4;

/**
 * An engine ends a thread (some 10 MB) after one to two times this much idle time. Source:
 * restarting it takes 100 ms of CPU time, less than a hundredth of this.
 */
export const IDLE_CHECK_MS = 12_000;

/** The first such period for a scan thread, which most members need only while they start. */
export const FIRST_SCAN_IDLE_CHECK_MS = 500;

/**
 * The young generation of an engine's thread, where almost nothing outlives a commit or a batch.
 * Source: V8's minimum, three spaces of 1 MB; by default they grow to 16 MB each.
 */
export const THREAD_RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 3 } as const;

/**
 * An engine with `compactsDuringWrites` is compacted automatically once this fraction of its store,
 * and this many bytes, are unused. Source: each compaction rewrites the live data, so it writes
 * three bytes for each byte reclaimed.
 */
export const UNUSED_SHARE_MAX = 0.25;
export const UNUSED_BYTES_MIN = 64 << 20;

/** Batches that a scan thread prefetches for its reader: 3 MiB at most batch sizes. */
export const SCAN_PREFETCH_BATCHES = 3;

/**
 * With this many full batches waiting, a scan stops partway through the leaf pages it has read, and
 * rereads them later. Source: with small values, the pages of one read fill fewer.
 */
export const SCAN_WAITING_BATCHES = 2;

/**
 * Lengths of the values that are compressed. Both are part of the format: `plainLengthOf` reads no
 * shorter header, and a corrupt one must not ask for more memory. Source: a node's lease in
 * Kubernetes has some 500 bytes, and etcd recommends requests of at most 10 MiB.
 */
export const COMPRESSED_VALUE_BYTES = { least: 256, most: 16 << 20 } as const;

/** A value stays plain unless it shrinks to this fraction. Source: LevelDB's rule for blocks. */
export const COMPRESSED_SHARE_MAX = 7 / 8;

/**
 * Values of longer keys stay plain, since lmdb joins a long key to its value. A revision has 18.
 */
export const COMPRESSED_KEY_BYTES_MAX = 64;
