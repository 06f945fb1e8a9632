/**
 * The keep-alive interval while a file transfer waits for verification. Source: members abort a
 * transfer that is silent for 30 s.
 */
export const WAIT_MARK_MS = 1_000;

/** Bytes compressed between two yields if the engine has no worker: a few milliseconds. */
export const COMPRESSED_AT_ONCE_BYTES = 1 << 20;

/**
 * How long reads wait for an asynchronous prefetch. Then they read their records one by one.
 * Source: twice what 256 records take in turn on a network volume.
 */
export const PREFETCH_WAIT_MS = 500;
