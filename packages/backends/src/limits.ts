/** The longest key of any bucket. Source: bbolt's MaxKeySize, which etcd's backend has. */
export const KEY_BYTES_MAX = 32_768;

/** The most records of one scan batch. Source: the port; it bounds the time between two yields. */
export const SCAN_BATCH_RECORDS_MAX = 4_096;

/** A scan batch ends with the record that reaches this. Source: the port. */
export const SCAN_BATCH_BYTES_MAX = 1 << 20;

/**
 * LMDB stores keys up to this length unchanged, and longer ones under a hash. Source: LMDB's own
 * limit of 1,978 bytes, less the hash, rounded down.
 */
export const LMDB_INLINE_KEY_BYTES_MAX = 1_024;

/**
 * The initial map size of an LMDB store: address space, not memory. When a store outgrows its map,
 * lmdb-js creates one of twice the size. It keeps the old map, and every page read through it,
 * until the store is closed. Source: twice the largest quota that etcd recommends.
 */
export const LMDB_MAP_BYTES = 2 ** 34;

/**
 * The sparse tail of an LMDB file of at least `fromBytes` on XFS; extended when half is left.
 * Source: that half is several times the pages of a usual commit.
 */
export const LMDB_SPARSE_TAIL = { bytes: 128 << 20, fromBytes: 4 << 20 } as const;

/**
 * Entries of LMDB's free list that one commit reads; each run of free pages has one or two. LMDB
 * reads the newest first, and allocates new pages if no run has the right length. So useless short
 * runs can hide all older ones. Reading more entries slows every commit. Source: with 8 GB of a
 * cluster's objects, unused space grew by 19 MB or more per minute of changes with 4,000 entries.
 * With this value it grew by 3 MB, and took about a sixth longer.
 */
export const LMDB_FREE_LIST_ENTRIES_MAX = 16_000;

/**
 * The most bytes of records that one LMDB commit deletes. LMDB lists the pages freed by a commit in
 * one record. If that record needs more contiguous pages than are free, it searches all free pages.
 * Source: 7 to 9 us of CPU time per value when deleting 1,000 values of 8 kB, and 80 for 2,000.
 */
export const LMDB_DELETED_BYTES_MAX = 6 << 20;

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

/** Leaves of LMDB that are read in one go: 256 KiB at 4 KiB a page. */
export const LMDB_RUN_PAGES_MAX = 64;

/**
 * Leaves count as scattered if their average contiguous run is shorter. Source: an estimate; the
 * kernel's read-ahead handles longer runs.
 */
export const LMDB_SCATTERED_RUN_PAGES = 16;

/**
 * Pages of large values that a scan prefetches at a time, rounded to whole leaves: 1 MiB at 4 KiB a
 * page. WAL writes may have to wait for them. Source: eight times as many made a scan no faster.
 */
export const LMDB_VALUES_AHEAD_PAGES = 256;

/** How long the exit of a process waits for LMDB's transaction. Source: far more than any takes. */
export const LMDB_EXIT_WAIT_MS = 60_000;

/** One in this many reads is sampled for disk IO, which costs two system calls. */
export const COLD_READS_SAMPLE_PERIOD = 64;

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
 * Reader slots of an LMDB environment: one per view, plus some for the threads' own reads, which
 * must always find one. Each takes 64 bytes. Source: LMDB's default, 126, for the latter.
 */
export const LMDB_READERS_MAX = VIEWS_MAX + 126;

/** LMDB's lock file: the slots, after a header the size of two. Source: MDB_txninfo in mdb.c. */
export const LMDB_LOCK_BYTES = 64 * (LMDB_READERS_MAX + 2);

/** Disk space for the lock file and the first pages of a store. */
export const LMDB_NEW_FILES_BYTES = 128 * 1024;

/**
 * Bytes of records that one step of LMDB's defragmentation copies, or a little more: about two
 * milliseconds of CPU time. Source: measured on two cores with 1,000 puts a second. Steps of 2 MiB
 * (some ten milliseconds) delayed the slowest quarter of puts by a millisecond, because a waking
 * thread waits for a running one. Steps of this size did not.
 */
export const LMDB_COPY_STEP_BYTES = 256 << 10;

/**
 * A step also copies this multiple of what was committed since the one before. So the copy is
 * complete before the writes have doubled the store.
 */
export const LMDB_COPY_PER_COMMITTED_BYTE = 2;

/**
 * No sleep follows a step that commits have made larger than this: commits during the sleep would
 * make the next step larger still. Source: a usual step that ends with the largest request is
 * smaller.
 */
export const LMDB_COPY_URGENT_BYTES = 2 << 20;

/** Bytes copied between two syncs of the copy, which bounds each burst of disk writes. */
export const LMDB_COPY_SYNC_BYTES = 2 << 20;

/** The sleep after each step, as a multiple of the time that it and its sync, if any, took. */
export const LMDB_SLEEP_RATIO = 2;

/**
 * Bytes committed between two measurements of a store's files. Source: LevelDB's default file size.
 */
export const MEASURE_BYTES = 2 << 20;

/**
 * The memtable size while loading a snapshot. Records arrive sorted, so LevelDB keeps each table as
 * it was flushed. Source: 20 GB of a cluster's objects made 5,000 tables with the usual size.
 */
export const LEVELDB_FILL_BUFFER_BYTES = 24 << 20;

/**
 * The size of a LevelDB table. LevelDB keeps 990 open; a read from any other must first load its
 * index. Source: 20 GB of a cluster's objects made 4,138 tables at the default of 2 MiB.
 */
export const LEVELDB_TABLE_BYTES = 8 << 20;

/**
 * Bytes of the store that LevelDB compacts in one step of a defragmentation: up to half a second,
 * which closing the store waits for.
 */
export const LEVELDB_DEFRAGMENT_PART_BYTES = 32 << 20;

/** The sleep after each such step, as a multiple of the time that it took. */
export const LEVELDB_DEFRAGMENT_SLEEP_RATIO = 2;

/**
 * The step size when reclaiming deleted records under load: a few tenths of a second. Too little is
 * written in that time for LevelDB to stall commits.
 */
export const LEVELDB_RECLAIM_PART_BYTES = 8 << 20;

/**
 * Reclaiming becomes urgent once this fraction of the store, and this many bytes, are unused. A
 * step then takes up to `partsMax` parts. Source: without it, 100 MB rewritten at full speed took 2
 * GB in a minute.
 */
export const LEVELDB_URGENT_RECLAIM = { share: 0.5, bytes: 128 << 20, partsMax: 32 } as const;

/**
 * One part is sampled between two commits, or `parts` once the store has grown by this fraction
 * during the sampling. Source: with commits of large values, 83 parts took 14 s, in which the store
 * nearly doubled.
 */
export const LEVELDB_QUICK_LOOK = { grownShare: 1 / 8, parts: 8 } as const;

/**
 * The commit throttle: delay per byte that LevelDB has to rewrite. Source: it compacted a MiB in 16
 * ms, and a committed byte takes a third of a byte in a table. A slower machine gets closer to the
 * write stall, where the delays grow.
 */
export const LEVELDB_PACE_MS_OF_BYTE = 8 / 2 ** 20;

/** This much backlog causes no throttling: a stall of two seconds fails no request. */
export const LEVELDB_PACE_FREE_BYTES = 128 << 20;

/** The lowest throttled rate, 2 MiB a second, and the longest delay: a request has 7 s. */
export const LEVELDB_PACE_MS_OF_BYTE_MAX = 500 / 2 ** 20;
export const LEVELDB_PACE_PAUSE_MS_MAX = 2_000;

/** How often the throttle is recomputed, which sorts all tables. */
export const LEVELDB_PACE_LOOK_MS = 250;

/** How long a reclaim step waits for LevelDB's backlog to shrink, and how often it polls. */
export const LEVELDB_BACKLOG_WAIT_MS = 10_000;
export const LEVELDB_BACKLOG_POLL_MS = 100;

/**
 * How long a defragmentation waits for the startup check while views are open. Source: our own
 * choice.
 */
export const LEVELDB_VIEWS_WAIT_MS = 1_000;

/**
 * LevelDB's tables are sampled for deleted data after this many bytes, or one such part of the
 * store, have changed. Sampling takes some 5 milliseconds for 32 MiB of tables.
 */
export const LEVELDB_RECLAIM_BYTES_MIN = 16 << 20;
export const LEVELDB_RECLAIM_PARTS = 16;

/** The bytes that a deletion counts for; LevelDB doesn't know its size. Source: a small object. */
export const LEVELDB_DELETED_BYTES = 1 << 10;

/**
 * A defragmentation step needs this many times its size in free disk space. It writes more than its
 * size: SQLite also rewrites pages that point to moved ones, and LevelDB the overlapping tables.
 */
export const STEP_FREE_SPACE_FACTOR = 4;

/** What lmdb's copy needs before its first record: its lock file, and its first pages. */
export const LMDB_EMPTY_COPY_BYTES = 1 << 20;

/**
 * An engine ends a thread (some 10 MB) after one to two times this much idle time. Source:
 * restarting it takes 100 ms of CPU time, less than a hundredth of this.
 */
export const IDLE_CHECK_MS = 12_000;

/** How long a commit retries starting its thread while resources are short. */
export const THREAD_START_WAIT_MS = 60_000;
/** The first and the longest pause between those tries; each may start a thread in vain. */
export const THREAD_START_PAUSE_MS = 100;
export const THREAD_START_PAUSE_MS_MAX = 2_000;

/**
 * The young generation of an engine's thread, where almost nothing outlives a commit or a batch.
 * Source: V8's minimum, three spaces of 1 MB; by default they grow to 16 MB each.
 */
export const THREAD_RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 3 } as const;

/** A longer commit to LevelDB is huge. Source: a full commit, and one large request. */
export const LEVELDB_HUGE_BATCH_BYTES = 10 << 20;

/**
 * A LevelDB batch that has held more than that is dropped after this many smaller commits in a row.
 * Source: ten seconds of commits at the usual interval.
 */
export const LEVELDB_HUGE_BATCH_COMMITS = 100;

/**
 * An engine with `compactsDuringWrites` is compacted automatically once this fraction of its store,
 * and this many bytes, are unused. Source: each compaction rewrites the live data, so it writes
 * three bytes for each byte reclaimed.
 */
export const UNUSED_SHARE_MAX = 0.25;
export const UNUSED_BYTES_MIN = 64 << 20;

/**
 * The keep-alive interval while a file transfer waits for verification. Source: members abort a
 * transfer that is silent for 30 s.
 */
export const WAIT_MARK_MS = 1_000;

/** Batches that a scan thread prefetches for its reader: 3 MiB at most batch sizes. */
export const SCAN_PREFETCH_BATCHES = 3;

/**
 * With this many full batches waiting, a scan stops partway through the leaf pages it has read, and
 * rereads them later. Source: with small values, the pages of one read fill fewer.
 */
export const SCAN_WAITING_BATCHES = 2;

/** Bytes of LevelDB's manifest that are read at a time; a longer record is read as a whole. */
export const LEVELDB_MANIFEST_READ_BYTES = 1 << 20;

/**
 * How often a new view polls for LevelDB to adopt the last change of its files, which takes one
 * manifest sync. Commits wait meanwhile. With pauses of at most 20 milliseconds this is ten
 * seconds, after which the disk counts as failed.
 */
export const LEVELDB_HOLD_ATTEMPTS_MAX = 500;

/**
 * Bytes of replaced tables that may stay in the directory after a view was closed, until LevelDB
 * next writes a table.
 */
export const LEVELDB_REPLACED_BYTES_MAX = 8 << 20;

/**
 * Tables that a view of a LevelDB store keeps open. Source: a scan reads some 20 at a time at most:
 * up to 12 of level 0, and one of each other level.
 */
export const LEVELDB_VIEW_TABLES_MAX = 32;

/**
 * The budget for cached LevelDB table indexes, used to verify and prefetch blocks. Source: 20 GB of
 * a cluster's objects have some 24 MB of them.
 */
export const LEVELDB_INDEXES_BYTES_MAX = 32 << 20;

/** How long prefetching reuses a list of LevelDB's tables. Building one takes milliseconds. */
export const LEVELDB_HINT_TABLES_MS = 2_000;

/**
 * The sleep after each step (a megabyte or less) of verifying LevelDB's tables, as a multiple of
 * the step's time. That uses at most a quarter of the disk and of a CPU, and takes minutes for 20
 * GB.
 */
export const LEVELDB_VERIFY_SLEEP_RATIO = 3;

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

/** Bytes compressed between two yields if the engine has no worker: a few milliseconds. */
export const COMPRESSED_AT_ONCE_BYTES = 1 << 20;
