/** Bounds of the watch hub. "etcd" names a constant of its source; the rest are this hub's own. */
export const watchLimits = {
  /** Watchers served in one turn of a catch-up. etcd: maxWatchersPerSync */
  watchersPerRoundMax: 512,
  /** Revisions of one catch-up response, and of one history read. etcd: watchBatchMaxRevs */
  revisionsPerBatchMax: 1_000,
  /** How long the index is asked for the events of one selector after the other, in one turn. */
  indexedTurnMs: 3,
  /**
   * Revisions that a watcher takes from reads of the whole history once the index was of no use to it.
   * Source: an estimate of ten times what asking may cost.
   */
  scannedRevisionsMin: 20_000,
  /** Wait before a failed history read is tried again. etcd: watchResyncPeriod */
  resyncPeriodMs: 100,
  /** A catch-up response ends at the first revision past this, so that one reply stays bounded. */
  catchUpResponseBytesMax: 1 << 20,
  /** The same while its connection is crowded, where each of thousands of streams may hold one. */
  crowdedResponseBytesMax: 32 * 1024,
  /**
   * Events, and bytes of them, after which a turn of the catch-up builds no further response.
   * The bytes also bound the old values that are read when a long revision is applied.
   * Source: an estimate of ten milliseconds of work.
   */
  turnEventsMax: 50_000,
  turnEventBytesMax: 16 << 20,
  /**
   * A turn that `CatchUpPace` cuts short still covers so many bytes of records, and so many times the
   * revisions written since the last one. Source: beside 100 writers a watch then got its events
   * about as fast as without cuts.
   */
  shortTurn: { bytesMin: 128 * 1024, gainFactor: 16 },
  /** No response of several revisions has more: many clients take no message above 4 MiB. */
  joinedRevisionsBytesMax: 2 << 20,
  /**
   * Deliveries that a blocked stream may keep before its watchers fall behind: one for each revision
   * and length of ids. etcd keeps 128 responses (chanBufLen) for each stream, one per watcher and revision.
   */
  deliveriesMax: 1_024,
  /** Deliveries of a blocked stream that stay in Node's pool, of which each may hold 64 KiB. */
  uncopiedDeliveriesMax: 16,
  /** Event bytes that a blocked stream may keep; shared ones are counted in full. */
  deliveryBytesMax: 1 << 20,
  /** Deliveries that a blocked stream may keep whatever their bytes: a burst. etcd: chanBufLen */
  burstDeliveriesMax: 128,
  /** Bytes in the queues of all streams above which bursts are dropped, those that wait longest first. */
  burstBytesMax: 16 << 20,
  /**
   * Events of one revision above which their old values are fetched together. Fewer wait for the disk
   * some milliseconds in all, and most were fetched when their entry was logged.
   */
  fetchedEventsMax: 16,
  /** Keys of one batch of the log whose old values are fetched ahead: some 40 ms of a cluster's objects. */
  keysAheadMax: 1_024,
  /**
   * Watchers of a stream up to which it sends all that a turn brings; also lagging watchers up to
   * which each gets several responses a turn. Source: an estimate, measured with one watcher a stream.
   */
  pacedWatchersMax: 16,
  /** Recent revisions kept for watchers that fall behind for a moment. */
  recentRevisionsMax: 4_096,
  /** Their KeyValue bytes. */
  recentBytesMax: 4 << 20,
  /**
   * The share of both that is kept once nobody has asked for so many revisions. Source: keeping all
   * took watched updates of 2 kB 35 MB more, and five times the full garbage collections.
   */
  unasked: { share: 1 / 64, revisions: 8_192 },
  /** With more in the queues of all streams, watchers may be about to fall behind. */
  backlog: { events: 1_024, bytes: 2 << 20 },
  /**
   * An event with a longer old value is kept encoded only while a response has it. The bounds of
   * recent revisions and of reads of the history don't count old values, which is all that makes a
   * deletion long.
   */
  keptPreviousBytesMax: 16 * 1024,
  /**
   * The same for any old value once a read, or the recent revisions, keep this much encoded.
   * Source: a long revision of 8 MiB, encoded with and without old values of the same size.
   */
  keptWireBytesMax: 24 << 20,
  /** Reads of the history that are kept for watchers at different places; up to 2 MiB of records each. */
  slicesMax: 3,
  /** More are kept while they are short: this many, with this many bytes in all, encodings included. */
  shortSlicesMax: 64,
  shortSlicesBytesMax: 48 << 20,
  /** They go when none was asked for in this time, or at most twice that. */
  sliceIdleMs: 1_000,
  /** Events of this mean size and more are not joined for a response, see `Batch.parts`. */
  joinedEventBytesMax: 1_024,
  /**
   * Events of a response that are encoded at once, and of a longer one at a time while it is sent.
   * Source: an estimate of twenty milliseconds of work.
   */
  pieceEventsMax: 10_000,
  /** Of a response with unread events, so much goes to the output at a time. */
  pieceBytes: 1 << 20,
  /** Responses are handed to the transport in chunks of at most this. */
  chunkBytes: 64 * 1024,
  /** Above this a response's events are handed over as they are, not copied for each watcher. */
  copiedBodyBytesMax: 8 * 1024,
  /**
   * Bytes of responses after which a turn ends, so that calls are read and answered in between: a
   * fraction of a millisecond. What one output takes at a time may come on top.
   */
  turnBytesMax: 512 * 1024,
  /** Events of a revision that each of many watchers that are behind reads through; more are indexed. */
  scannedEventsMax: 256,
  /** Responses of one revision to one stream that are kept for the next stream with the same ids. */
  repeatedBytesMax: 8 * 1024,
  /** Memory for those that are kept, of a hub with such streams; half a processor's second cache. */
  repeatRingBytes: 512 * 1024,
  /** How many of those are kept. */
  repeatsMax: 2_048,
  /** Streams with other ids, and lengths of ids, after which a revision is not kept again. */
  repeatsOfBatchMax: 8,
  /** Ranges without a watcher are swept out when they exceed this share of all. Own figure. */
  deadRangesShareMax: 0.75,
  /** The same when keys have matched this share: one revision may match them all. Own figure. */
  removedRangesShareMax: 0.05,
} as const;
