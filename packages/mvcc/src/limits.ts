/** Bounds of the store, each with its unit and its source. */
export const limits = {
  /** Default of the committer: --backend-batch-interval of etcd. */
  commitIntervalMs: 100,
  /** Default of the committer: --backend-batch-limit of etcd. */
  commitOpsMax: 10_000,
  /**
   * Bytes that wait for a commit above which the next ones wait for the commit after it. An engine
   * holds what it commits up to six times: 60 MB that came while LevelDB stalled took 300.
   */
  commitBytesMax: 4 * 1024 ** 2,
  /**
   * What a commit holds instead if the engine has `costlyCommits` and is behind: so many bytes, but at
   * most this share of the write buffer, and up to so many deletions of a compaction. Source: on lmdb
   * at 20 GB, 12 MiB were no faster.
   */
  costlyCommit: { bytes: 8 * 1024 ** 2, bufferShare: 1 / 8, deletions: 1_500 },
  /**
   * With so many an engine that has nothing to do gets its commit before the interval is over. Source:
   * against 4 MiB, puts at full speed were no slower on any engine, and left up to 7 MiB less resident.
   */
  commitBytesEnough: 1024 ** 2,
  /**
   * Bytes put or deleted from which on a commit waits for no further interval. Source: a disk of
   * 125 MB a second keeps the log waiting for 8 ms while it writes them.
   */
  commitTrickleBytes: 1024 ** 2,
  /** See `CommitShare`. Source: tried on a volume of 3,000 IOPS. */
  commitShare: {
    /** A write of the log is late above this many times a quick one, plus `lateMs`. */
    lateFactor: 2,
    /** With 6 a compaction took half as long again, and the p99 beside it fell by a third. */
    lateMs: 20,
    /** The share by which each write moves the estimate of a quick one. */
    quickStep: 0.002,
    /** With these at most one commit in seven makes the log late. */
    ...{ shrinking: 0.7, growth: 1.05 },
    /** The least share, for each millisecond of a quick write. */
    least: 1 / 32,
    /** A commit may always delete this many times what the last few wrote on average. */
    ...{ perWritten: 2, averagedCommits: 16 },
  },
  /**
   * Operations of one commit that are gathered in one synchronous stretch, of about 20 ms; a request
   * may change a million keys.
   */
  commitSliceOps: 50_000,
  /**
   * The same where the engine copies each slice at once. Source: an estimated 1.5 MB of objects, which
   * are mostly garbage before the collector would move them.
   */
  commitPartOps: 5_000,
  /**
   * Bytes waiting in all generations of the write buffer above which `pressure` is on. At 30 MB/s
   * of writes the engine may stall for two seconds before they stop.
   */
  bufferedBytesPressure: 64 * 1024 ** 2,
  /**
   * Writes are slowed down above this share of those bytes, but not below so many times `commitBytesMax`,
   * which keep the engine busy. Near the bound, their rate would fill the rest in `spreadMs`. It is
   * never below `slowestBytesPerMs`: a member whose engine hangs must soon be seen to stand still.
   */
  writePace: { freeShare: 1 / 4, freeCommits: 2, spreadMs: 500, slowestBytesPerMs: 8_000 },
  /**
   * What one buffered or cached record costs beside its bytes: its Buffer and its slot, in bytes.
   */
  recordOverheadBytes: 120,
  /**
   * Slabs of 64 KiB kept for the records of the next generations of the write buffer. Source: two of
   * `commitBytesMax`, which settle and fill by turns.
   */
  spareSlabsMax: 128,
  /** The same for records above 8 KiB. A block holds two of the largest that etcd accepts by default. */
  recordBlocks: { bytes: 4 * 1024 ** 2, spareMax: 2 },
  /**
   * Default byte bound of everything that is kept of the engine's records. Its parts hold 100,000
   * records of 300 bytes each, but for the recent ones, which every store that is written to fills.
   */
  valueCacheBytes: 88 * 1024 ** 2,
  /** The share of it for the newest records of single keys, `LatestRecords`. */
  latestShare: 3 / 8,
  /** The share of it for what was committed last; the rest is for what was read by revision. */
  recentShare: 1 / 8,
  /**
   * The part of `recentShare` used while nobody watches: enough for a watch that follows a list.
   */
  unwatchedShare: 1 / 8,
  /** Flushed generations that the value cache keeps at most; a bound for idle stores. */
  recentGenerationsMax: 1_024,
  /** Work units of one synchronous stretch of a range at most; see `rangeFetchUnits`. */
  rangeChunkUnits: 160_000,
  /** A key whose record is read costs this many units, one that is only counted costs 1. */
  rangeFetchUnits: 20,
  /**
   * A range gives others a turn after this long, however few records it has read: each may wait for
   * the disk. Source: half the time between two heartbeats.
   */
  rangeStallMs: 50,
  /** Records between two looks at the clock for that. */
  rangeStallRecords: 50,
  /**
   * A batch ends with its share of the turn only from `bytesMin` on, and looks at the clock after each
   * `lookBytes`. Source: with half the former, streams from leveldb were an eighth slower.
   */
  sharedBatch: { bytesMin: 256 * 1024, lookBytes: 32 * 1024 },
  /** Records that are fetched from the disk at once: some 10 ms of a cluster's objects. */
  readAheadRecords: 256,
  /**
   * Bytes of records that a reply or a watch's response holds before it is begun; the rest is read
   * while it is sent. Of a plain range cached records don't count: putting them off made one of 100,000
   * small keys take 1.6 times the processor time. Source: a page of 500 pods has less.
   */
  replyReadBytes: 8 * 1024 ** 2,
  /**
   * Bytes of the remaining records read at once.
   * Source: twice what a socket is handed in a turn.
   */
  unreadBatchBytes: 1024 ** 2,
  /** A longer record may be put off, see `ReplyTaker`. Source: the transport's shortest portion. */
  largeRecordBytes: 64 * 1024,
  /** Memory for one record that is still to be read, in bytes. Source: two numbers, at most. */
  unreadRecordBytes: 16,
  /** The same for one key of a sorted range. Source: three numbers, and two places in the sort. */
  rangeItemBytes: 20,
  /**
   * The share of `txnListsBytesMax` beyond which only one long read grows at a time. Source: sixteen
   * ranges that wait then hold an eighth of the memory.
   */
  largeReadShare: 1 / 16,
  /**
   * The share of `txnListsBytesMax` that the objects of one reply's records may take. Source: sixteen
   * long reads then take a quarter of the memory.
   */
  replyObjectsShare: 1 / 8,
  /** Bytes above which no reply is sent. Source: etcd's maxSendBytes. */
  replyBytesMax: 2 ** 31 - 1,
  /** Cached counts of remaining keys. A page takes two, so half as many clients can list at once. */
  listedRestsMax: 512,
  /** Keys counted to get from such a page to another. Source: eight of Kubernetes' largest pages. */
  listedGapKeysMax: 80_000,
  /**
   * Records of one range behind which the others count as a scan, see `ValueCache`. Source:
   * well below a page of Kubernetes' lists, which has 500.
   */
  rangeScanKeys: 32,
  /**
   * Records of one run of a sort by value; a range with a lower limit keeps no more than these beyond
   * it. Source: an estimate of ten milliseconds of sorting.
   */
  sortRunRecords: 4_096,
  /**
   * Bytes of one such run.
   * Source: twenty of the longest values, so that the merge holds a twentieth of all.
   */
  sortRunBytes: 32 * 1024 ** 2,
  /** The first chunk of a RangeStream, in keys. Source: etcd 3.7, RangeStream. */
  rangeStreamFirstKeys: 10,
  /** Until a chunk is sent, each key is an object of some 100 bytes, however short it is. */
  rangeStreamKeysMax: 5_120,
  /**
   * How long a compaction, or a leader's snapshot, waits for a RangeStream or a long reply that is in
   * its way. Source: a client that keeps reading gets a gigabyte in this time.
   */
  lentPinMs: 5_000,
  /**
   * One read of the history takes no further revision after this many bytes of events. Source: with
   * their old values they are what a watch's stream takes in a turn.
   */
  historyBytesMax: 2 * 1024 ** 2,
  /** What such an event takes beside its record. Source: an estimate of its objects. */
  historyEventBytes: 400,
  /** A scan of the history that is followed loads as much as this many reads take, from one view. */
  historyAheadReads: 4,
  /** Such scans that are kept; each holds two loads at most. Source: three API servers. */
  historyScansMax: 3,
  /** How long a scan is kept for its next read. Source: `watchLimits.sliceIdleMs`. */
  historyScanIdleMs: 1_000,
  /**
   * Changes of one revision behind which a deletion gets an event only if a watcher wants it. Source: with
   * keys of 64 bytes these are more than the watchers' log of recent revisions keeps.
   */
  wholeRevisionEventsMax: 2 ** 16,
  /** The same in bytes of deleted keys, since each event holds a string. Source: that many keys of 128 bytes. */
  wholeRevisionKeyBytesMax: 2 ** 23,
  /** Events of one read of a range's history by the index. Source: etcd's watchBatchMaxRevs. */
  indexedEventsMax: 1_000,
  /** Such a read takes no further revision after this many bytes. Source: one watch response. */
  indexedBytesMax: 1024 ** 2,
  /** Keys of a range up to which the index is asked. Source: an estimate of ten milliseconds. */
  indexedKeysMax: 200_000,
  /** Keys that the index can visit while a scan reads one revision. Source: an estimate. */
  indexedKeysPerRevision: 32,
  /**
   * Revisions that a scan takes in the time in which one record is read alone. Source: leveldb unpacks
   * a block of about four of a cluster's objects for it.
   */
  indexedEventRevisions: 4,
  /** Keys that one synchronous stretch of a search through the index looks at. */
  indexSearchKeys: 2_000,
  /** Keys and dead revisions that one step of an index compaction looks at. */
  indexCompactionUnits: 125,
  /** Dead revisions that one step sorts, about. */
  compactionSortStep: 1_000,
  /**
   * A compaction makes such steps for so long in one go, and so many at most. Source: a write waits
   * for a slice in each of its turns, and takes some 2 ms without them.
   */
  compactionSliceMs: 0.5,
  compactionSliceSteps: 32,
  /**
   * Bytes of stored records up to which a compaction makes its hash, as etcd does; all of them are
   * read for it. Where members compare these hashes there is no such bound.
   */
  compactionHashBytes: 64 * 1024 ** 2,
  /** Default of the compactor: --compaction-batch-limit of etcd, in records. */
  compactionBatchLimit: 1_000,
  /** Default of the compactor: --compaction-sleep-interval of etcd. */
  compactionSleepMs: 10,
  /** Batches of about a mebibyte that `nextBatches` takes from one view at most. */
  scanViewBatches: 16,
  /** Records that a compaction deletes in one synchronous stretch, behind which a commit may begin. */
  compactionStepRecords: 500,
  /**
   * In a busy store a compaction pauses at least this many times as long as it worked, in all
   * threads. Source: the goal of 90 % of the foreground's rate.
   */
  compactionPauseFactor: 6,
  /** The most time that a compaction makes up for after pauses that overran. */
  compactionLateMsMax: 100,
  /**
   * Work of all threads on a hashed slice, in terms of that on the event loop. Source: scanning was
   * measured as 1 to 2 times the hashing on an idle machine.
   */
  compactionScanFactor: 3,
  /**
   * What the engine's commit spends on one deleted record, in milliseconds. Source: measured as
   * 0.3 us (leveldb) to 3 us (sqlite).
   */
  compactionDeletionMs: 0.002,
  /** Deleted bytes that cost it a millisecond more. Source: a cluster's objects on sqlite, at 1 GB. */
  compactionBytesPerMs: 100_000,
  /**
   * What may be written before a compaction stops resting for a CPU limit: so many bytes, or this
   * share of the store if larger. The history that waits meanwhile counts against the quota.
   */
  limitedCompaction: { bytes: 64 * 1024 ** 2, storeShare: 0.02 },
  /**
   * The least patience, in revisions; the number of keys counts if larger. A compaction speeds up once
   * the store is that far past its revision, but not before it is requested. After as many revisions
   * again it stops pausing, so the history of a busy store levels off. Records count likewise.
   */
  compactionPatienceMin: 100_000,
  /** Patience is at least this share of the revisions covered: an hour's history takes minutes. */
  compactionPatienceShare: 1 / 8,
  /**
   * Deletions that a hurried compaction may queue, with later writes waiting behind them: this many
   * full commits, or this multiple of the buffered bytes if larger, since it has to outrun the writes.
   */
  hurriedDeletions: { commits: 4, perWrittenByte: 2 },
  /** A compaction treats the store as idle at up to this many operations per `compactionIdleMs`. */
  compactionIdleOperations: 20,
  compactionIdleMs: 10,
  /** Compaction hashes kept for HashKV. Source: etcd's hashStorageMaxSize. */
  compactionHashesMax: 10,
  /** Records hashed in one synchronous stretch. */
  hashChunkRecords: 1_000,
  /**
   * Records that a restore sorts together before it puts them into the index; at most 2^20. Source: with
   * eight times as many a million keys were no quicker, and took up to twice the memory.
   */
  restoreBlockRecords: 2 ** 17,
  /**
   * The same in bytes of their keys, since each record holds a string on the heap. Source: that many
   * records with keys of 128 bytes.
   */
  restoreBlockKeyBytes: 2 ** 24,
} as const;

/** When caching a record pays, see `RepeatedReads`. */
export const repeatedReads = {
  /** About so many of the records that would fill the cache are in the sample. */
  samples: 1_024,
  /** Eight slots a sample, so that few displace each other. */
  sampleSlots: 8_192,
  /** Source: more records than the default cache holds of Kubernetes' pods. */
  missSlots: 32_768,
  /** The share is a moving average over this part of the cache's bytes: several pages of a list. */
  averagedShare: 1 / 2,
  /** Source: a profile, in which keeping a record cost about a third of reading it from rocksdb. */
  payingShare: 0.3,
} as const;
