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
export const LEVELDB_PACE_POLL_MS = 250;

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

/** Commits above this size count as huge. Source: a full commit, and one large request. */
export const LEVELDB_HUGE_BATCH_BYTES = 10 << 20;

/**
 * A LevelDB batch that has held more than that is dropped after this many smaller commits in a row.
 * Source: ten seconds of commits at the usual interval.
 */
export const LEVELDB_HUGE_BATCH_COMMITS = 100;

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
