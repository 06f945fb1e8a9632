/** Size at which a segment is cut. Source: etcd's wal.SegmentSizeBytes (64 * 1000 * 1000). */
export const SEGMENT_BYTES = 64_000_000;

/**
 * How much of a new or reopened tail is filled with zeros before it is used. It is all the space that
 * this segment is sure to have. Source: filling it takes about 10 ms, which a start may take.
 */
export const ZERO_AT_START_BYTES = 8 * 1024 * 1024;

/**
 * Beyond that, zeros are written a step at a time, while recent writes average `writeBytesMax` or less.
 * Source: on ext4 a write of 16 kB took 170 us with its share of the zeros, and 420 without them; one
 * of 128 kB about the same either way. A step takes a volume of 125 MiB/s 2 ms.
 */
export const ZEROS_AHEAD = {
  stepBytes: 256 * 1024,
  writeBytesMax: 64 * 1024,
  averagedWrites: 16,
} as const;

/**
 * Zeros are written ahead and a segment is reserved only if `fixedBytes`, plus `factor` times their
 * size, stay free. Source: until the WAL has filled a reserved segment it takes the entries of almost
 * two, and a store may grow by three times their size. The fixed part is for commits in flight.
 */
export const PREALLOCATION_HEADROOM = { fixedBytes: 64_000_000, factor: 6 } as const;

/** The next segment is prepared once the tail has this share filled; idle members never pay. */
export const PREPARE_NEXT_AT_FILL = 0.25;

/** A batch buffer that grew beyond this is given back after its write. */
export const BATCH_BUFFER_KEPT_BYTES = 4 * 1024 * 1024;

/** An entry's data of this length or more is written from where it is, not copied into the batch. */
export const BORROWED_BYTES_MIN = 32 * 1024;

/** First size of a batch buffer: some 400 entries of a small put. */
export const BATCH_BUFFER_START_BYTES = 256 * 1024;

/** Segments are read in pieces of this size; a longer record is read whole. */
export const READ_CHUNK_BYTES = 1024 * 1024;

/** The unit in which a torn write shows. Source: etcd's minSectorSize. */
export const SECTOR_BYTES = 512;
