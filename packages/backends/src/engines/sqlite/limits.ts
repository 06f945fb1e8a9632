/**
 * What one step of SQLite's defragmentation reclaims; a commit may wait behind it. Source: some 50
 * ms in a file of 2 GB.
 */
export const SQLITE_VACUUM_STEP_BYTES = 2 << 20;

/**
 * The records that one step rewrites, and the fraction of their size that this must free. After a
 * step that frees less, a large store skips some steps. Source: all would take a minute per GB.
 */
export const SQLITE_REPACK = {
  stepBytes: 512 << 10,
  gainMin: 0.05,
  bytesPerSkippedStep: 32 << 20,
  skippedStepsMax: 15,
} as const;

/** The WAL size above which those steps wait for views to close, and how often they poll. */
export const SQLITE_VACUUM_WAL_BYTES_MAX = 32 << 20;
export const SQLITE_VACUUM_WAIT_MS = 50;

/**
 * The most bytes of records that one SQLite commit deletes. Each deletion changes scattered pages,
 * and the member's WAL waits while these are synced. Source: during a compaction the p99 of 500
 * changes a second was 114 ms without a bound, and 16 to 20 with this one.
 */
export const SQLITE_DELETED_BYTES_MAX = 2 << 20;

/** Leaves of large values that a scan of SQLite fetches at a time: 5 MB of a cluster's objects. */
export const SQLITE_VALUE_LEAVES_AHEAD = 512;

/**
 * Overflow pages of one value that are fetched with them. Source: the largest request, of 1.5 MiB.
 */
export const SQLITE_CHAIN_PAGES_AHEAD = 384;

/**
 * The kernel's read-ahead covers pages at most this far apart. Source: Linux's default of 128 KiB.
 */
export const SQLITE_NEAR_PAGES = 32;

/** Time without a commit after which SQLite's WAL, some 8 MB under load, is emptied. */
export const SQLITE_IDLE_MS = 1_000;

/** The size that SQLite's WAL is truncated to on restart. Source: twice its size under load. */
export const SQLITE_WAL_BYTES = 16 << 20;

/** Above this WAL size, a new view first empties the WAL. Source: twice the size it keeps. */
export const SQLITE_VIEW_WAL_BYTES_MAX = 32 << 20;

/**
 * The length of the WAL that starts a checkpoint shrinks with each checkpoint that takes `ms` longer
 * than so many `syncs`, and grows back with each other one. After a commit of `heavyCommitBytes`
 * the whole `writeBuffer` counts: small checkpoints cost full load a tenth of its rate. Source:
 * tried on a volume of 3,000 IOPS.
 */
export const SQLITE_SLOW_CHECKPOINT = {
  ms: 15,
  syncs: 3,
  shrinking: 0.7,
  growth: 1.05,
  pagesMin: 64,
  heavyCommitBytes: 512 << 10,
} as const;

/**
 * Fewer pages are moved once no commit has come for so long. Source: a volume of 3,000 writes a
 * second takes up to a third of a second for 1,000 scattered pages.
 */
export const SQLITE_LULL = { ms: 10, pagesMin: 128 } as const;

/** Memory of one SQLite connection for pages, in KiB. The operating system caches the rest. */
export const SQLITE_CACHE_KIB = 16_384;

/**
 * The same for a writer with the default `cache`, while the file has less than `belowBytes`. It
 * would fill the cache with pages that it never reads again. Source: puts took the same CPU time
 * as with 16 MiB.
 */
export const SQLITE_SMALL_CACHE = { kib: 2_048, belowBytes: 128 << 20 } as const;

/**
 * The part of a SQLite file that is read through a memory map: address space, not memory. Pages are
 * then not copied into the connection's cache, which every commit of the worker empties. Source:
 * SQLite's default maximum, with which the prefetching of large stores was tuned. Finding one of a
 * cluster's objects takes 20 us if the whole file is mapped, and 30 in a file of 9 GB.
 */
export const SQLITE_MMAP_BYTES = 0x7fff0000;

/**
 * A store above this fraction of the process's memory limit may not fit in the page cache. Source:
 * under a limit of 0.6 GB, 0.9 GB were listed five times as fast with prefetching as through the
 * map alone.
 */
export const SQLITE_CACHED_SHARE = 1 / 4;

/**
 * The largest value, with its checksum, that SQLite stores with its key; longer ones go into a
 * separate table. Source: for small values that costs more time than it saves. The smallest
 * Kubernetes objects are somewhat longer, and without them in the key tree a compaction changes
 * fewer pages.
 */
export const SQLITE_VALUE_WITH_KEY_BYTES_MAX = 700;

/** Fewer keys are looked up one by one. Source: with values of 4 kB, a batch of three broke even. */
export const SQLITE_BATCH_KEYS_MIN = 4;
