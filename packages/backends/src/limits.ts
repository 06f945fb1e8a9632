/** The longest key of any bucket. Source: bbolt's MaxKeySize, which etcd's backend has. */
export const KEY_BYTES_MAX = 32_768;

/** The most records of one scan batch. Source: the port; it bounds the time between two yields. */
export const SCAN_BATCH_RECORDS_MAX = 4_096;

/** A scan batch ends with the record that reaches this. Source: the port. */
export const SCAN_BATCH_BYTES_MAX = 1 << 20;

/**
 * LMDB stores keys up to here as they are and longer ones under a hash. Source: LMDB's own limit of
 * 1,978 bytes, less the hash, rounded down.
 */
export const LMDB_INLINE_KEY_BYTES_MAX = 1_024;

/**
 * The map that an LMDB store begins with: address space, not memory. When a store outgrows its map,
 * lmdb-js makes one of twice the size and keeps the old one until the store is closed, with all
 * pages that were read through it. Source: twice the largest quota that etcd recommends.
 */
export const LMDB_MAP_BYTES = 2 ** 34;

/**
 * The hole behind an LMDB store of at least `fromBytes` on XFS; it is renewed when half is left.
 * Source: that half is several times the pages of a usual commit.
 */
export const LMDB_SPARSE_TAIL = { bytes: 128 << 20, fromBytes: 4 << 20 } as const;

/**
 * Entries of LMDB's list of free pages that one commit reads: one or two for each stretch of them.
 * It reads the newest first, and takes new pages when none has the right length: so short stretches
 * that nobody needs hide all older ones. More entries cost each commit time. Source: with 8 GB of a
 * cluster's objects the unused space grew by 19 MB and more for each minute's changes with 4,000, and
 * by 3 MB with these, which took about a sixth longer.
 */
export const LMDB_FREE_LIST_ENTRIES_MAX = 16_000;

/**
 * Bytes of deleted records in one commit of LMDB. It keeps the pages that a commit has freed in one
 * record, and when that needs more pages in a row than the store has free, it looks through all free
 * pages. Source: measured as 7 to 9 us of processor time for each of 1,000 values of 8 kB, and 80 for
 * each of 2,000.
 */
export const LMDB_DELETED_BYTES_MAX = 6 << 20;

/**
 * Keys of one commit for which pages are read ahead. Fewer wait for the disk some milliseconds in all;
 * the pages of more, two or three each, might leave the system's cache before they are used.
 */
export const READ_AHEAD_KEYS_MIN = 32;
export const READ_AHEAD_KEYS_MAX = 10_000;

/**
 * A compaction reads across gaps of up to `bytes`, within one request of `requestBytesMax`. Source:
 * on a volume of 3,000 IOPS and 125 MiB/s a request costs as much as 43 KiB.
 */
export const READ_AHEAD_GAP = { bytes: 32 << 10, requestBytesMax: 128 << 10 } as const;

/** Pages of one level that are asked for at a time: 32 MiB at 4 KiB a page, without the gaps. */
export const READ_AHEAD_PAGES_MAX = 8_192;

/**
 * How long a group of hints that work in the background gives may wait in the disk's queue. Source: an
 * estimate of a few synced writes of an SSD.
 */
export const HINT_QUEUE_MS = 3;

/** A read that takes less time found its page in memory. Source: an estimate of an SSD's quickest. */
export const HINT_WAIT_MS_MIN = 0.05;

/** Hints of one group. Source: two of the largest fill a queue of 128, which Linux gives many disks. */
export const HINT_GROUP_MIN = 4;
export const HINT_GROUP_MAX = 64;

/** Smallest groups that are late in a row before the disk is measured anew. Own figure. */
export const HINT_LATE_GROUPS_MAX = 32;

/** Leaves of LMDB that are read in one go: 256 KiB at 4 KiB a page. */
export const LMDB_RUN_PAGES_MAX = 64;

/**
 * Leaves are scattered when fewer stand side by side, on average. Source: an estimate; in longer runs
 * the system reads ahead by itself.
 */
export const LMDB_SCATTERED_RUN_PAGES = 16;

/**
 * A scan asks for the large values of so many leaves at a time as have these pages, a mebibyte at 4 KiB
 * each; the log's writes may have to wait for them. Source: a scan was no quicker with eight times as many.
 */
export const LMDB_VALUES_AHEAD_PAGES = 256;

/** How long the exit of a process waits for LMDB's transaction. Source: far more than any takes. */
export const LMDB_EXIT_WAIT_MS = 60_000;

/** Reads of a store, of which one is watched for whether it goes to the disk, by two system calls. */
export const COLD_READS_SAMPLE_PERIOD = 64;

/**
 * Blocks of 512 bytes that come from the disk for each key while reading ahead pays: a page for eight
 * keys. Source: an estimate of 10 us a key for it, against up to 100 measured for a page from the disk.
 */
export const COLD_READS_BLOCKS_MIN = 1;

/** Keys by which that is judged. Of fewer all may be in memory by chance: writes come one by one. */
export const COLD_READS_JUDGED_KEYS = 256;

/** Pages on the way to one key, which damage may make a circle. Source: SQLite's limit of a depth. */
export const READ_AHEAD_LEVELS_MAX = 20;

/**
 * Views of one store that are open at a time; the next waits until one is closed. Each takes a place
 * of LMDB's readers, or a connection of SQLite's, and some file descriptors. Source: views are read at
 * the engine's pace, however slow a client is, so more of them means that the disk is behind.
 */
export const VIEWS_MAX = 1_000;

/**
 * Places for readers in an LMDB environment: those of views, and of the threads' own reads, which
 * must always find one. Each takes 64 bytes. Source: LMDB's own number, 126, for the latter.
 */
export const LMDB_READERS_MAX = VIEWS_MAX + 126;

/** LMDB's lock: those places, behind a header as long as two. Source: MDB_txninfo in its mdb.c. */
export const LMDB_LOCK_BYTES = 64 * (LMDB_READERS_MAX + 2);

/** Room for that lock and for the first pages of a store. */
export const LMDB_NEW_FILES_BYTES = 128 * 1024;

/**
 * Bytes of records that one step of LMDB's defragmentation copies, or a little more: about two
 * milliseconds of processor time. Source: measured on two cores with 1,000 puts a second. While a
 * step of 2 MiB ran, some ten milliseconds, the slowest quarter of puts took a millisecond longer
 * than before, because a thread that wakes up waits for one that computes; with these it did not.
 */
export const LMDB_COPY_STEP_BYTES = 256 << 10;

/**
 * A step also copies this multiple of what was committed since the one before. So the copy is complete
 * before the writes have doubled the store.
 */
export const LMDB_COPY_PER_COMMITTED_BYTE = 2;

/**
 * No rest follows a step that commits have made larger than this: the commits of that rest would make
 * the next step larger still. Source: a usual step that ends with the largest request is smaller.
 */
export const LMDB_COPY_HURRIED_BYTES = 2 << 20;

/** Bytes copied by such steps between two syncs of the copy: what the disk is given at a time. */
export const LMDB_COPY_SYNC_BYTES = 2 << 20;

/** The rest after each step, as a multiple of the time that it and its sync, if any, took. */
export const LMDB_REST_RATIO = 2;

/** Bytes committed between two measurements of a store's files. Source: LevelDB's default file size. */
export const MEASURE_BYTES = 2 << 20;

/**
 * Bytes in LevelDB's memory that make it begin a new table. Two such buffers exist at times, each
 * larger by a commit of 3 MB, and the C library keeps some for every thread that ever filled one: at
 * LevelDB's own 4 MiB a store takes some 10 MB more for the same processor time. Source: measured.
 */
export const LEVELDB_WRITE_BUFFER_BYTES = 2 << 20;

/**
 * The same while a store is filled from a snapshot. Its records come in order, so LevelDB keeps each
 * table as the buffer made it. Source: 20 GB of a cluster's objects made 5,000 with the usual buffer.
 */
export const LEVELDB_FILL_BUFFER_BYTES = 24 << 20;

/**
 * Bytes of one of LevelDB's tables. It keeps 990 open, and a read from any other one first reads its
 * index. Source: 20 GB of a cluster's objects made 4,138 tables of LevelDB's own 2 MiB.
 */
export const LEVELDB_TABLE_BYTES = 8 << 20;

/**
 * Bytes of the store that LevelDB compacts in one step of a defragmentation: up to half a second,
 * which closing the store waits for.
 */
export const LEVELDB_DEFRAGMENT_PART_BYTES = 32 << 20;

/** The rest after each such step, as a multiple of the time that it took. */
export const LEVELDB_DEFRAGMENT_REST_RATIO = 2;

/**
 * The same where the space of deleted records is given back beside a load: some tenths of a second,
 * in which less comes than LevelDB takes before it has commits wait.
 */
export const LEVELDB_RECLAIM_PART_BYTES = 8 << 20;

/**
 * That work hurries once this share of the store is unused, and so many bytes. A step then takes up to
 * `partsMax` parts. Source: without it, 100 MB that were rewritten at full speed took 2 GB in a minute.
 */
export const LEVELDB_HURRIED = { share: 0.5, bytes: 128 << 20, partsMax: 32 } as const;

/**
 * One part is sampled between two commits, or `parts` once the store has grown by this share during the
 * look. Source: beside commits of large values 83 parts took 14 s, in which the store nearly doubled.
 */
export const LEVELDB_QUICK_LOOK = { grownShare: 1 / 8, parts: 8 } as const;

/**
 * The time of a byte that LevelDB has to write anew, by which commits are slowed down. Source: it
 * compacted a MiB in 16 ms, and a committed byte takes a third in a table. A slower machine
 * comes nearer to the stop, where the pauses grow.
 */
export const LEVELDB_PACE_MS_OF_BYTE = 8 / 2 ** 20;

/** Of these bytes, so many slow nothing down: a stop for two seconds lets no request fail. */
export const LEVELDB_PACE_FREE_BYTES = 128 << 20;

/** The slowest pace, 2 MiB a second, and the longest pause: a request has 7 s. */
export const LEVELDB_PACE_MS_OF_BYTE_MAX = 500 / 2 ** 20;
export const LEVELDB_PACE_PAUSE_MS_MAX = 2_000;

/** How often the pace is worked out, for which all tables are sorted. */
export const LEVELDB_PACE_LOOK_MS = 250;

/** How long a step of giving space back waits for a short backlog of LevelDB at most, and how often it looks. */
export const LEVELDB_BACKLOG_WAIT_MS = 10_000;
export const LEVELDB_BACKLOG_POLL_MS = 100;

/** A defragmentation waits so long for the start's check while views are open. Source: own figure. */
export const LEVELDB_VIEWS_WAIT_MS = 1_000;

/**
 * How often it is looked whether LevelDB's tables hold much that was deleted: when so many bytes have
 * changed, or such a part of the store. A look takes some 5 milliseconds for 32 MiB of tables.
 */
export const LEVELDB_RECLAIM_BYTES_MIN = 16 << 20;
export const LEVELDB_RECLAIM_PARTS = 16;

/** What a deletion counts for in that, since LevelDB does not know what it frees. Source: a small object. */
export const LEVELDB_DELETED_BYTES = 1 << 10;

/**
 * A step of a defragmentation begins only with so many times its size free on the disk. It writes more
 * than its size: SQLite the pages that point to those it moves, LevelDB the tables that overlap a part.
 */
export const STEP_ROOM_FACTOR = 4;

/** What lmdb's copy needs before its first record: its lock file, and its first pages. */
export const LMDB_EMPTY_COPY_BYTES = 1 << 20;

/**
 * Time without work after which an engine ends a thread, which takes some 10 MB: twice this at most.
 * Source: to start it again takes 100 ms of processor time, less than a hundredth of this.
 */
export const IDLE_CHECK_MS = 12_000;

/** How long a commit tries to start its thread during a shortage. */
export const THREAD_START_WAIT_MS = 60_000;
/** The first and the longest pause between those tries; each may start a thread in vain. */
export const THREAD_START_PAUSE_MS = 100;
export const THREAD_START_PAUSE_MS_MAX = 2_000;

/**
 * The young generation of an engine's thread, where next to nothing outlives a commit or a batch.
 * Source: the least that V8 takes, three spaces of 1 MB; left alone they grow to 16 MB each.
 */
export const THREAD_RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 3 } as const;

/** The largest buffer kept between commits. Source: a full commit of lmdb, and one large request. */
export const SPARE_MEMORY_BYTES_MAX = 10 << 20;
/**
 * A shorter commit takes a buffer of this size. V8 counts a buffer that a thread receives as growth
 * of its heap, and 8 MB of growth can start a full collection. Source: twice a commit without a
 * backlog; MinimumAllocationLimitGrowingStep in V8.
 */
export const USUAL_COMMIT_BYTES = 2 << 20;

/**
 * A LevelDB batch that has held more than that is given up after so many smaller commits in a row.
 * Source: ten seconds of commits at the usual interval.
 */
export const LEVELDB_HUGE_BATCH_COMMITS = 100;

/**
 * How much of a store may be unused before an engine whose compactions writes don't wait for is
 * compacted by itself; a smaller amount never matters. Source: each compaction writes the rest anew,
 * so three bytes for one that it gives back.
 */
export const UNUSED_SHARE_MAX = 0.25;
export const UNUSED_BYTES_MIN = 64 << 20;

/**
 * Time between two signs of life while a store's files are sent and their check is not over. Source:
 * members give a transfer up that is silent for 30 s.
 */
export const WAIT_MARK_MS = 1_000;

/** Scan batches that a scanning thread makes ahead of its reader: 3 MiB at most batch sizes. */
export const SCAN_AHEAD_BATCHES = 3;

/**
 * Full batches at which a scan stops within the leaf pages that it has read, and reads these again
 * later. Source: with small values the pages of one read fill less.
 */
export const SCAN_WAITING_BATCHES = 2;

/** Bytes of LevelDB's manifest that are read at a time; a longer record is read as a whole. */
export const LEVELDB_MANIFEST_READ_BYTES = 1 << 20;

/**
 * How often opening a view looks whether LevelDB has taken over the last change of its files, which
 * takes one sync of its manifest. Commits wait for it. With the pauses, of at most 20 milliseconds,
 * that is ten seconds, after which the medium has failed.
 */
export const LEVELDB_HOLD_ATTEMPTS_MAX = 500;

/**
 * Bytes of replaced tables that may stay in the directory after a view was closed, until LevelDB
 * next writes a table.
 */
export const LEVELDB_REPLACED_BYTES_MAX = 8 << 20;

/**
 * Tables that a view of a LevelDB store keeps open. Source: a scan reads at most some 20 at a time,
 * of level 0 up to 12 and of each other level one.
 */
export const LEVELDB_VIEW_TABLES_MAX = 32;

/**
 * Bytes of the indexes of LevelDB's tables that are kept while its blocks are checked or read ahead.
 * Source: 20 GB of a cluster's objects have some 24 MB of them.
 */
export const LEVELDB_INDEXES_BYTES_MAX = 32 << 20;

/** How long a list of LevelDB's tables serves to read ahead. It takes some milliseconds to make one. */
export const LEVELDB_HINT_TABLES_MS = 2_000;

/**
 * The rest after each step of the check of LevelDB's tables, a megabyte or less, as a multiple of the
 * time that it took: a quarter of the disk and of a processor at most, and some minutes for 20 GB.
 */
export const LEVELDB_VERIFY_REST_RATIO = 3;

/**
 * Lengths of the values that are compressed. Both are part of the format: `plainLengthOf` reads no
 * shorter header, and a damaged one must not ask for more memory. Source: a node's lease in
 * Kubernetes has some 500 bytes, and etcd recommends requests of at most 10 MiB.
 */
export const COMPRESSED_VALUE_BYTES = { least: 256, most: 16 << 20 } as const;

/** A value stays plain unless it shrinks to this share. Source: LevelDB's rule for its blocks. */
export const COMPRESSED_SHARE_MAX = 7 / 8;

/** Values of longer keys stay plain, since lmdb joins a long key to its value. A revision has 18. */
export const COMPRESSED_KEY_BYTES_MAX = 64;

/** Compressed without a pause where an engine has no thread for it: some milliseconds. */
export const COMPRESSED_AT_ONCE_BYTES = 1 << 20;
