/** Bounds of the store, each with its unit and its source. */
export const limits = {
  /** One in so many gets from the engine is timed. Source: two readings of the clock take 60 ns. */
  timedGetsOneIn: 64,
  /** Default of the committer: --backend-batch-interval of etcd. */
  commitIntervalMs: 100,
  /** Default of the committer: --backend-batch-limit of etcd. */
  commitOpsMax: 10_000,
  /**
   * A commit is full at this size, and further writes go into the next one. An engine holds up to
   * six copies of a commit: 60 MB that arrived while LevelDB stalled took 300.
   */
  commitBytesMax: 4 * 1024 ** 2,
  /**
   * Larger bounds for an engine that has `costlyCommits` and is behind: the bytes per commit,
   * capped at a fraction of the write buffer, and a compaction's deletions per commit. Source: on
   * lmdb at 20 GB, 12 MiB were no faster.
   */
  costlyCommit: { bytes: 8 * 1024 ** 2, bufferShare: 1 / 8, deletions: 1_500 },
  /**
   * At this size an idle engine gets its commit before the interval ends. Source: compared with 4
   * MiB, puts at full speed were no slower on any engine, and left up to 7 MiB less resident.
   */
  commitBytesEnough: 1024 ** 2,
  /**
   * A commit that puts or deletes this many bytes lingers no longer. Source: writing them to a 125
   * MB/s disk delays the WAL by 8 ms.
   */
  commitTrickleBytes: 1024 ** 2,
  /** See `CommitScaler`. Source: tried on a volume of 3,000 IOPS. */
  commitScaler: {
    /** A WAL write is late if it takes this many times as long as a quick one, plus `lateMs`. */
    lateFactor: 2,
    /** With 6 a compaction took half as long again, and the p99 beside it fell by a third. */
    lateMs: 20,
    /** The fraction by which each write moves the estimate of a quick write. */
    quickStep: 0.002,
    /** With these factors, at most one commit in seven makes a WAL write late. */
    shrinking: 0.7,
    growth: 1.05,
    /** The minimum scale factor, per millisecond that a quick write takes. */
    least: 1 / 32,
    /** A commit may always delete this many times what the last few wrote on average. */
    perWritten: 2,
    averagedCommits: 16,
  },
  /**
   * Operations of a commit that are gathered in one time slice of about 20 ms. A single request may
   * change a million keys.
   */
  commitSliceOps: 50_000,
  /**
   * The same where the engine copies each slice at once. Source: an estimated 1.5 MB of objects,
   * which are mostly garbage before the collector would move them.
   */
  commitPartOps: 5_000,
  /**
   * Bytes in the whole write buffer above which `pressure` signals backpressure. At 30 MB/s, the
   * engine may stall for two seconds before writes stop.
   */
  bufferedBytesPressure: 64 * 1024 ** 2,
  /**
   * Writes are throttled above `freeShare` of those bytes, but not below `freeCommits` times
   * `commitBytesMax`, which keeps the engine busy. Near the bound, the allowed rate would fill the
   * remainder in `spreadMs`. It never drops below `slowestBytesPerMs`, so a member whose engine
   * hangs soon stops visibly.
   */
  writePace: { freeShare: 1 / 4, freeCommits: 2, spreadMs: 500, slowestBytesPerMs: 8_000 },
  /**
   * What one buffered or cached record costs beside its bytes: its Buffer and its slot, in bytes.
   */
  recordOverheadBytes: 120,
  /**
   * Spare 64 KiB slabs kept for the next generations of the write buffer. Source: twice
   * `commitBytesMax`, since one generation fills while another commits.
   */
  spareSlabsMax: 128,
  /**
   * The same for records above 8 KiB. A block holds two of the largest that etcd accepts by
   * default.
   */
  recordBlocks: { bytes: 4 * 1024 ** 2, spareMax: 2 },
  /**
   * The default limit of all record caches, in bytes. Each part holds 100,000 records of 300 bytes,
   * except the recent part.
   */
  valueCacheBytes: 88 * 1024 ** 2,
  /** The fraction of that budget for the newest records of single keys, `LatestRecords`. */
  latestShare: 3 / 8,
  /**
   * A longer record is cheap to read again if the engine has `hasCheapReads`. Source: on lmdb, a
   * search takes about as long as copying this much.
   */
  cheapRecordBytes: 1_024,
  /**
   * The fraction for the latest commits. The remainder caches records read by revision. Source: an
   * eighth took 5 MiB more under watched writes, and saved no CPU time.
   */
  recentShare: 1 / 64,
  /**
   * The part of `recentShare` used while no watcher needs more: enough for a watch that follows a
   * list.
   */
  unwatchedShare: 1 / 8,
  /** Bytes of records that `RecordSum` gathers. Source: 200 small puts share about eight calls. */
  sumGatherBytes: 64 * 1024,
  /** Flushed generations that `RecentCommits` keeps at most; a bound for idle stores. */
  recentGenerationsMax: 1_024,
  /** The most work units in one time slice of a range; see `rangeFetchUnits`. */
  rangeChunkUnits: 160_000,
  /** A key whose record is read costs this many units, one that is only counted costs 1. */
  rangeFetchUnits: 20,
  /** The work of a long write between two clock checks: 250 records, one prefetch from the disk. */
  writeStepUnits: 5_000,
  /**
   * The time slice of a long write. It is longer than a read's, since all later writes and
   * linearizable reads wait for it. Source: a tenth of a heartbeat interval.
   */
  writeSliceMs: 10,
  /** The most steps in that time slice, for a clock that stands still. Source: a choice. */
  writeSliceSteps: 200,
  /**
   * A range yields after this long, however few records it has read: each may wait for the disk.
   * Source: half the heartbeat interval.
   */
  rangeStallMs: 50,
  /** Records read between two clock checks for `rangeStallMs`. */
  rangeStallRecords: 50,
  /**
   * A batch ends with its time slice only once it has `bytesMin`, and checks the clock every
   * `checkBytes`. Source: with half that `bytesMin`, streams from leveldb were an eighth slower.
   */
  sharedBatch: { bytesMin: 256 * 1024, checkBytes: 32 * 1024 },
  /** The most records in one `getMany`. Source: `rangeStallRecords`. */
  engineBatchRecords: 50,
  /** A longer record is read alone. Source: the engine copies a batch's records once more. */
  engineBatchRecordBytesMax: 8 * 1024,
  /** Records prefetched from the disk at once: about 10 ms for a cluster's objects. */
  readAheadRecords: 256,
  /** Gets may wait this long for the engine in one turn. Source: a tenth of a heartbeat interval. */
  keyReadsTurnMs: 10,
  /**
   * Bytes of records that a unary or watch response reads ahead of its client, or saves from a
   * compaction. The remainder is read while it is sent. Source: a page of 500 pods is smaller.
   */
  responseReadBytes: 8 * 1024 ** 2,
  /** Bytes of the remaining records read at once. Source: they are sent from the CPU's cache. */
  batchBytes: 256 * 1024,
  /** The same while records come from the disk. Source: `readAheadRecords` of a cluster's objects. */
  coldBatchBytes: 1024 ** 2,
  /** The spare memory for batches. Source: two batches each for 32 lists. */
  spareBlockBytesMax: 16 * 1024 ** 2,
  /** Bytes of the keys that a sorted keys_only range packs together, with their objects. */
  bareBlockBytes: 256 * 1024,
  /** A longer record may be deferred; see `ResponseConsumer`. Source: the transport's least allowance. */
  largeRecordBytes: 64 * 1024,
  /** Memory for one record that is still to be read, in bytes. Source: three numbers, at most. */
  unreadRecordBytes: 16,
  /** Heap of a list of such records while it is sent, however short it is. Source: an estimate. */
  unreadListBytes: 1_400,
  /** The heap may be only a quarter of the memory from which the budgets are taken. */
  heapWeight: 4,
  /** Memory for one key of a sorted range. Source: three numbers, and two slots in the sort. */
  rangeItemBytes: 20,
  /**
   * The fraction of `txnListsBytesMax` beyond which only one long read grows at a time. Source:
   * sixteen waiting ranges then hold an eighth of the memory.
   */
  largeReadShare: 1 / 16,
  /** Bytes above which no response is sent. Source: etcd's maxSendBytes. */
  responseBytesMax: 2 ** 31 - 1,
  /**
   * Cached counts of remaining keys. A page takes two, so half as many clients can list at once.
   */
  remainingCountsMax: 512,
  /**
   * Keys counted to get from such a page to another. Source: eight of Kubernetes' largest pages.
   */
  listedGapKeysMax: 80_000,
  /**
   * Records of one run of a sort by value; a range with a lower limit keeps no more than these
   * beyond it. Source: an estimate of ten milliseconds of sorting.
   */
  sortRunRecords: 4_096,
  /**
   * Bytes of one such run.
   * Source: twenty of the longest values, so that the merge holds a twentieth of all.
   */
  sortRunBytes: 32 * 1024 ** 2,
  /** The first chunk of a RangeStream, in keys. Source: etcd 3.7, RangeStream. */
  rangeStreamFirstKeys: 10,
  /** The most keys in a chunk. Source: their walk takes about a millisecond. */
  rangeStreamKeysMax: 5_120,
  /**
   * How long a compaction or a leader's snapshot waits before it revokes the pin of a RangeStream
   * or long response. Source: a client that keeps reading gets a gigabyte in this time.
   */
  revocablePinMs: 5_000,
  /**
   * One read of past events takes no further revision after this many bytes of events. Source: with
   * their old values they are what a watch's stream takes in a turn.
   */
  eventReadBytesMax: 2 * 1024 ** 2,
  /** Past events of this average size are read one by one. Source: two lookups then cost little. */
  largeEventBytesMin: 16 * 1024,
  /** What such an event takes beside its record. Source: an estimate of its objects. */
  eventOverheadBytes: 400,
  /** A scan of past events that is followed prefetches this many reads' worth from one view. */
  eventAheadReads: 4,
  /** Such scans that are kept; each holds two loads at most. Source: three API servers. */
  eventScansMax: 3,
  /** How long a scan is kept for its next read. Source: `watchLimits.sliceIdleMs`. */
  eventScanIdleMs: 1_000,
  /**
   * After this many changes in one revision, a deletion gets an event only if a watcher wants it.
   * Source: with keys of 64 bytes, this is more than the watchers' log of recent revisions keeps.
   */
  wholeRevisionEventsMax: 2 ** 16,
  /**
   * The same in bytes of deleted keys, since each event holds a string. Source: that many keys of
   * 128 bytes.
   */
  wholeRevisionKeyBytesMax: 2 ** 23,
  /**
   * Beyond this many events of one revision, deletions are packed, see `PackedDeletions`. The first
   * ones stay objects, so that watchers share their encoded form.
   */
  unpackedEventsMin: 1_024,
  /** Consecutive changes whose deletions are packed together: some 20 KiB of keys. */
  packedDeletionsMax: 256,
  /** Events of one read of a range's past events by the index. Source: etcd's watchBatchMaxRevs. */
  indexedEventsMax: 1_000,
  /** Such a read takes no further revision after this many bytes. Source: one watch response. */
  indexedBytesMax: 1024 ** 2,
  /** Keys of a range up to which the index is asked. Source: an estimate of ten milliseconds. */
  indexedKeysMax: 200_000,
  /** Keys that the index can visit while a scan reads one revision. Source: an estimate. */
  indexedKeysPerRevision: 32,
  /**
   * Revisions that a scan reads in the time of one point read. Source: for a point read, leveldb
   * unpacks a block of about four of a cluster's objects.
   */
  indexedEventRevisions: 4,
  /** Keys that an index search visits in one time slice. */
  indexSearchKeys: 2_000,
  /** Keys and dead revisions that one step of an index compaction looks at. */
  indexCompactionUnits: 125,
  /** Dead revisions that one step sorts, about. */
  compactionSortStep: 1_000,
  /**
   * The longest time slice of a compaction, and the most steps in it. Source: a write waits for a
   * slice in each of its turns, and takes some 2 ms without them.
   */
  compactionSliceMs: 0.5,
  compactionSliceSteps: 32,
  /** Default of the compactor: --compaction-batch-limit of etcd, in records. */
  compactionBatchLimit: 1_000,
  /** Default of the compactor: --compaction-sleep-interval of etcd. */
  compactionSleepMs: 10,
  /** Batches of about a mebibyte that `nextBatches` takes from one view at most. */
  scanViewBatches: 16,
  /** Records that a compaction deletes in one time slice. A commit may begin after each. */
  compactionStepRecords: 500,
  /**
   * In a busy store a compaction pauses at least this many times as long as it worked, in all
   * threads. Source: the goal of 90 % of the foreground's rate.
   */
  compactionPauseFactor: 6,
  /** The most time that a compaction makes up for after pauses that overran. */
  compactionLateMsMax: 100,
  /**
   * The work of all threads on a hashed slice, as a multiple of the event loop's. Source: scanning
   * was measured as 1 to 2 times the hashing on an idle machine.
   */
  compactionScanFactor: 3,
  /**
   * What the engine's commit spends on one deleted record, in milliseconds. Source: measured as
   * 0.3 us (leveldb) to 3 us (sqlite).
   */
  compactionDeletionMs: 0.002,
  /**
   * Deleted bytes that cost it a millisecond more. Source: a cluster's objects on sqlite, at 1 GB.
   */
  compactionBytesPerMs: 100_000,
  /**
   * What may be written before a compaction ignores the CPU limit: `bytes`, or this fraction of the
   * store if larger. Revisions that await compaction count against the quota.
   */
  limitedCompaction: { bytes: 64 * 1024 ** 2, storeShare: 0.02 },
  /**
   * The least patience, in revisions; the number of keys counts if larger. A compaction speeds up
   * once the store is that far past its revision, but not before it is requested. After as many
   * revisions again it stops pausing, so a busy store's past revisions level off. Records count
   * likewise.
   */
  compactionPatienceMin: 100_000,
  /** Patience is at least this share of the revisions covered: an hour's revisions take minutes. */
  compactionPatienceShare: 1 / 8,
  /**
   * Deletions that an urgent compaction may queue ahead of later writes: this many full commits, or
   * this multiple of the buffered bytes if larger, since it has to outrun the writes.
   */
  urgentDeletions: { commits: 4, perWrittenByte: 2 },
  /** A compaction treats the store as idle at up to this many operations per `compactionIdleMs`. */
  compactionIdleOperations: 20,
  compactionIdleMs: 10,
  /** Compaction hashes kept for HashKV. Source: etcd's hashStorageMaxSize. */
  compactionHashesMax: 10,
  /** Records hashed in one time slice. */
  hashChunkRecords: 1_000,
  /**
   * Records that a restore sorts together before it puts them into the index; at most 2^20. Source:
   * with eight times as many a million keys were no quicker, and took up to twice the memory.
   */
  restoreBlockRecords: 2 ** 17,
  /**
   * The same in bytes of their keys, since each record holds a string on the heap. Source: that
   * many records with keys of 128 bytes.
   */
  restoreBlockKeyBytes: 2 ** 24,
} as const;

/** When caching a record pays, see `RepeatedReads`. */
export const repeatedReads = {
  /** The approximate sample size, out of the records that would fill the cache. */
  samples: 1_024,
  /** Eight slots a sample, so that few displace each other. */
  sampleSlots: 8_192,
  /** Source: more records than the default cache holds of Kubernetes' pods. */
  missSlots: 32_768,
  /** The hit ratio is averaged over this fraction of the cache's bytes: several pages of a list. */
  averagedShare: 1 / 2,
  /** Source: a profile, in which keeping a record cost about a third of reading it from rocksdb. */
  payingShare: 0.3,
  /** The same for an engine with cheap reads. Source: a hit saves about half of a read from lmdb. */
  mostShare: 0.6,
} as const;

/** How a cache grows towards its limit; see `CacheGrowth`. */
export const cacheGrowth = {
  /** The size at the start, or this fraction of the limit if larger, which is 16 samples. */
  startBytes: 2 * 1024 ** 2,
  startShare: 1 / 64,
  /**
   * Misses are remembered for this many times the limit. Source: a cache still keeps a useful part
   * of a repeated list of that size.
   */
  rememberedFactor: 4,
  /**
   * A repeated miss adds this multiple of its bytes, and a first miss takes its bytes away. So a
   * cache grows while a ninth of its misses are repeated. Source: with 3, random gets of 100,000
   * keys missed twice as often as a cache of full size until all were cached.
   */
  repeatFactor: 8,
  /** The cache of the latest commits shrinks by this fraction of each commit's bytes. */
  recentDecayShare: 1 / 8,
} as const;
