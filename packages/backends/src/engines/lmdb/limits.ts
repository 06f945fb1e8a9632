import { VIEWS_MAX } from "../../shared/limits.ts";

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

/** What lmdb's copy needs before its first record: its lock file, and its first pages. */
export const LMDB_EMPTY_COPY_BYTES = 1 << 20;

/** How long a commit retries starting its thread while resources are short. */
export const THREAD_START_WAIT_MS = 60_000;
/** The first and the longest pause between those tries; each may start a thread in vain. */
export const THREAD_START_PAUSE_MS = 100;
export const THREAD_START_PAUSE_MS_MAX = 2_000;
/** Retries of a thread that can't load a module, although descriptors are free by now. */
export const THREAD_LOAD_RETRIES = 2;
/** More descriptors than a thread needs to start: its event loop, a module and the store. */
export const THREAD_DESCRIPTORS = 16;
