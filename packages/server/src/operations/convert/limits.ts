/**
 * A sample consists of runs of consecutive records of at least this size. Source: a few pages or
 * blocks of any engine, so that a run packs and compresses as it does in the whole store.
 */
export const SAMPLE_RUN_BYTES = 32 * 1024;
/** A sample holds between half of this and all of it. Source: 256 to 512 runs. */
export const SAMPLE_BYTES_MAX = 16 * 1024 * 1024;
/** A sample of so few runs is not halved: with huge values, only the small buckets might remain. */
export const SAMPLE_RUNS_MIN = 16;
/** How far the real size may exceed an estimate from a sample, as a factor. */
export const ESTIMATE_MARGIN = 1.05;
/**
 * Free space needed, as a multiple of the estimate plus a fixed part. It covers `ESTIMATE_MARGIN`,
 * the tenth that `DiskReserve` keeps free, and an engine's own WAL and lock files.
 */
export const DISK_FACTOR = 1.2;
export const DISK_EXTRA_BYTES = 4 * 1024 * 1024;
/**
 * How much a store grows by replaying entries, as a multiple of their size. Values may fill only
 * half of their pages, and an engine with its own WAL holds them twice for a while.
 */
export const REPLAY_FACTOR = 3;
/** Space for the first writes of a start, in the WAL and again in the store. */
export const START_EXTRA_BYTES = 1024 * 1024;
/** Time between two status reports. */
export const STATUS_INTERVAL_MS = 3_000;
/** The time left is unknown until a step has run this long: its first batches run unoptimized code. */
export const RATE_WINDOW_MS_MIN = 1_000;
/** Copying takes about this many times as long as reading. Only the time left depends on it. */
export const COPY_TO_READ_TIME = 3;
