/** Bounds of checkpoints, each with its unit and its source. */
export const limits = {
  /**
   * No checkpoint is written until this many bytes were stored since the last one (or in total,
   * before the first): a start reads that much within a second.
   */
  sinceBytesMin: 256 * 1024 ** 2,
  /**
   * Towards `sinceBytesMin` and the bounds of a stop, a smaller record counts as this many bytes.
   * Source: a start took some 3 µs for each record of 70 bytes.
   */
  readRecordBytesMin: 256,
  /** `sinceBytesMin` as a share of the store, so that a larger store is checkpointed less often. */
  sinceShare: 1 / 32,
  /** The same as a multiple of the last checkpoint's size, since each is written in full. */
  sinceOfCheckpoint: 2,
  /**
   * `sinceBytesMin` and `sinceOfCheckpoint` for an orderly stop, which writes a checkpoint at once
   * if that takes less time than the next start would need. Source: measured as 25 ns a byte of a
   * checkpoint, 5 a byte of records.
   */
  stopSinceBytesMin: 32 * 1024 ** 2,
  stopSinceOfCheckpoint: 5,
  /**
   * The delta is extended after this many stored bytes: about what a start after a crash reads.
   * Source: an estimated second from the disk, where SQLite has them in scattered pages.
   */
  deltaSinceBytesMin: 32 * 1024 ** 2,
  /**
   * Minimum mean size of those records.
   * Source: an estimate; a start reads smaller ones about as quickly.
   */
  deltaRecordBytesMin: 1_000,
  /** Checkpoint and delta are rewritten once the delta is this share of the checkpoint. */
  deltaShareMax: 1 / 4,
  /**
   * The same before an orderly stop, with the checkpoint's size estimated from `keyBytes`.
   * Source: a start took some 100 ns per byte of delta.
   */
  stopDeltaShareMax: 1 / 4,
  /**
   * The checkpoint is rewritten when its tombstone log reaches this fraction of its size. Source:
   * an estimate; the log then covers a fifth of its keys, and takes as long to load as all of them.
   */
  notesShareMax: 1 / 2,
  /** A smaller tombstone log never triggers a checkpoint. Source: an estimated 0.1 s of a start. */
  notesBytesMin: 1024 ** 2,
  /**
   * Frames of heads that wait in memory for the delta.
   * Source: the heads of some 100 MB of 2 kB objects.
   */
  settledFramesMax: 16,
  /**
   * A commit with more small records than this adds no heads to the delta. Source: an estimated
   * quarter millisecond.
   */
  settledSmallRecordsMax: 500,
  /**
   * Pause time per unit of work while the delta reads from the engine; the second factor applies
   * once it is twice `deltaSinceBytesMin` behind. Source: with the first alone it fell gigabytes
   * behind a full load, on two cores.
   */
  deltaPauseFactor: 2,
  deltaBehindPauseFactor: 1 / 4,
  /** Bytes of a key in a checkpoint, before there is one. Source: measured, and rounded up. */
  keyBytes: 32,
  /** The same of each record beside its key's newest. Source: as above. */
  olderRecordBytes: 6,
  /** Time to write one byte of a checkpoint when nothing else runs. Source: as above. */
  msOfByte: 25e-6,
  /**
   * How long an orderly stop waits for a checkpoint at most.
   * Source: Docker allows the whole stop 10 s, others 30 s.
   */
  stopMsMax: 8_000,
  /** How often to check whether a checkpoint is due. */
  checkIntervalMs: 1_000,
  /** Keys written in one time slice: about 2 ms. */
  sliceKeys: 4_000,
  /**
   * A time slice also ends at this many bytes (long keys or revision lists). A key is never split.
   */
  sliceBytes: 128 * 1024,
  /** Blocks of record sizes written in one time slice; each holds up to 4,096 records. */
  sliceSizeBlocks: 4,
  /** Pause time per unit of work: a checkpoint is never urgent. */
  pauseFactor: 9,
  /** The CPU time of a scanned batch, in all threads. Source: 1 (lmdb) to 2 (leveldb). */
  batchWorkMs: 1.5,
  /**
   * How many compactions may begin while a checkpoint is due. The next compaction waits for the
   * checkpoint, which then pauses by `firstPauseFactor`. Source: an estimate that, with a
   * compaction a minute, a second try is quick enough.
   */
  passedOverMax: 1,
  firstPauseFactor: 1,
  /** The longest pause: a compaction, and the end of the process, wait for one. */
  pauseMsMax: 200,
  /** Batches of about a mebibyte that a scan in the background reads between two pauses. */
  viewBatches: 32,
  /** Payload of a frame, which one write brings to the file. */
  frameBytes: 256 * 1024,
  /** The file is synced after this many bytes, so a WAL sync never waits for more. */
  syncBytes: 4 * 1024 ** 2,
  /** Bytes that a start reads at once. */
  readBytes: 4 * 1024 ** 2,
} as const;
