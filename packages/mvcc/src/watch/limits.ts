/** Bounds of the watch hub. "etcd" names a constant of its source; the rest are this hub's own. */
export const watchLimits = {
  /** Heap of a watcher, beside its keys. Source: in Node 26, 700 to 1,600 with a range of its own. */
  watcherBytes: 1_500,
  /** Watchers served in one turn of a catch-up. etcd: maxWatchersPerSync */
  watchersPerRoundMax: 512,
  /** Revisions of one catch-up response, and of one read of past events. etcd: watchBatchMaxRevs */
  revisionsPerBatchMax: 1_000,
  /** The time slice for index lookups in one turn, across all selectors. */
  indexedTurnMs: 3,
  /**
   * Revisions that a watcher reads by full scans after the index proved useless for it. Source: an
   * estimate of ten times the cost of a lookup.
   */
  scannedRevisionsMin: 20_000,
  /** Wait before a failed read of past events is tried again. etcd: watchResyncPeriod */
  resyncPeriodMs: 100,
  /** A catch-up response ends at the first revision past this, so that its size stays bounded. */
  catchUpResponseBytesMax: 1 << 20,
  /** The same on a congested connection, where each of thousands of streams may hold one. */
  congestedResponseBytesMax: 32 * 1024,
  /**
   * Events, and bytes of them, after which a turn of the catch-up builds no further response.
   * The bytes also bound the old values that are read when a long revision is applied.
   * Source: an estimate of ten milliseconds of work.
   */
  turnEventsMax: 50_000,
  turnEventBytesMax: 16 << 20,
  /**
   * A turn that `CatchUpPace` cuts short still covers `bytesMin` of records, and `gainFactor` times
   * the revisions written since the last turn. Source: beside 100 writers a watch then got its
   * events about as fast as without cuts.
   */
  shortTurn: { bytesMin: 128 * 1024, gainFactor: 16 },
  /** The largest response of several revisions. Many clients accept no message above 4 MiB. */
  joinedRevisionsBytesMax: 2 << 20,
  /**
   * Deliveries that a blocked stream may keep before its watchers fall behind: one for each
   * revision and length of ids. etcd keeps 128 responses (chanBufLen) for each stream, one per
   * watcher and revision.
   */
  deliveriesMax: 1_024,
  /** Deliveries of a blocked stream that stay in Node's pool, of which each may hold 64 KiB. */
  uncopiedDeliveriesMax: 16,
  /** Event bytes that a blocked stream may keep; shared ones are counted in full. */
  deliveryBytesMax: 1 << 20,
  /** Deliveries that a blocked stream may keep whatever their bytes: a burst. etcd: chanBufLen */
  burstDeliveriesMax: 128,
  /** Above this many queued bytes in all streams, bursts are dropped, longest waiting first. */
  burstBytesMax: 16 << 20,
  /**
   * Old values are prefetched for a revision with more events than this. Fewer cost only a few
   * milliseconds of disk waits, and most were prefetched when their Raft entry was logged.
   */
  fetchedEventsMax: 16,
  /** Keys per Raft log batch whose old values are prefetched: 40 ms for a cluster's objects. */
  keysAheadMax: 1_024,
  /**
   * A stream with at most this many watchers sends all that a turn produces. With at most this many
   * lagging watchers, each gets several responses per turn. Source: an estimate, measured with one
   * watcher per stream.
   */
  pacedWatchersMax: 16,
  /** Recent revisions kept for watchers that fall behind for a moment. */
  recentRevisionsMax: 4_096,
  /** Their KeyValue bytes. */
  recentBytesMax: 4 << 20,
  /** Heap of an event beside its KeyValue. Source: measured. */
  eventObjectsBytes: 230,
  /**
   * The fraction of both bounds that applies after the log went unread for this many revisions.
   * Source: keeping all took watched updates of 2 kB 35 MB more, and five times the full garbage
   * collections.
   */
  unasked: { share: 1 / 64, revisions: 8_192 },
  /** With more in the queues of all streams, watchers may be about to fall behind. */
  backlog: { events: 1_024, bytes: 2 << 20 },
  /**
   * An event with a longer old value is kept encoded only while a response has it. The bounds of
   * recent revisions and of reads of past events don't count old values, which is all that makes a
   * deletion long.
   */
  keptPreviousBytesMax: 16 * 1024,
  /**
   * The same for any old value once a read, or the recent revisions, keep this much encoded.
   * Source: a long revision of 8 MiB, encoded with and without old values of the same size.
   */
  keptWireBytesMax: 24 << 20,
  /**
   * Cached reads of past events, for watchers at different revisions; up to 2 MiB of records each.
   */
  slicesMax: 3,
  /**
   * More are kept while they are short: this many, with this many bytes in all, encodings included.
   */
  shortSlicesMax: 64,
  shortSlicesBytesMax: 48 << 20,
  /** Cached reads are dropped after this long without use, or at most twice that. */
  sliceIdleMs: 1_000,
  /** Events of this mean size and more are not joined for a response, see `Batch.parts`. */
  joinedEventBytesMax: 1_024,
  /**
   * Events of a response that are encoded up front, and per chunk while a longer one is sent.
   * Source: an estimate of twenty milliseconds of work.
   */
  pieceEventsMax: 10_000,
  /** The chunk size in which a response with unread events goes to the output. */
  pieceBytes: 1 << 20,
  /** Responses are handed to the transport in chunks of at most this. */
  chunkBytes: 64 * 1024,
  /** Above this a response's events are handed over as they are, not copied for each watcher. */
  copiedBodyBytesMax: 8 * 1024,
  /**
   * Bytes of responses after which a turn ends, so that calls are read and served in between: a
   * fraction of a millisecond. What one output takes at a time may come on top.
   */
  turnBytesMax: 512 * 1024,
  /** Lagging watchers scan a revision of up to this many events. Longer revisions are indexed. */
  scannedEventsMax: 256,
  /** Ranges without a watcher are swept out when they exceed this share of all. Own figure. */
  deadRangesShareMax: 0.75,
  /** The same when keys have matched this share: one revision may match them all. Own figure. */
  removedRangesShareMax: 0.05,
} as const;
