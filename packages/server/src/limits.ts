/** Limits and periods of the node itself; the API's own stand in `@kvorum/api`. */
export const serverLimits = {
  /** The gap between committed and applied entries above which proposals are refused. Source: etcd maxGapBetweenApplyAndCommitIndex. */
  applyGapEntriesMax: 5_000,
  /** Base of the request time-out, to which two election time-outs are added. Source: etcd ReqTimeout. */
  requestTimeoutBaseMs: 5_000,
  /** How often waiting proposals and reads are looked at for a time-out. */
  timeoutCheckMs: 100,
  /** Committed entries applied before other work of the event loop gets a turn. */
  applyEntriesPerTurnMax: 5_000,
  /** The same by time, for entries that each take long. Source: the default interval of heartbeats. */
  applyTurnMsMax: 100,
  /**
   * The same in bytes while anybody watches, so that a watch gets more in a turn than the writes bring.
   * Source: 1,000 writers of 10 kB led a watch by some 50 revisions; with twice as much, by 500.
   */
  watchedTurnBytesMax: 256 * 1024,
  /** Proposals of this member that are not applied yet; further requests wait for their turn. */
  proposalsUnderWayMax: 4_096,
  /** A follower whose proposals under way stand still sends one more this often. Five heartbeats. */
  proposalProbeMs: 500,
  /** How long into a log write a follower still forwards proposals. Source: etcd's slow sync. */
  forwardingMsMax: 1_000,
  /** Requests waiting for that, or for a leader; more are refused as too many requests. */
  proposalsWaitingMax: 100_000,
  /** Changes of members that clients of this member wait for; more are refused as too many requests. */
  confChangesWaitingMax: 1_000,
  /** Bytes of proposals that wait for others before them, at most; see `memorySharesOf`. */
  proposalsQueuedBytesMax: 256 * 1024 * 1024,
  /** Of that bound, the bytes of this member's large proposals that may be under way; more wait. */
  proposalsUnderWayShare: 1 / 4,
  /** A longer request counts as large. Source: above most objects of Kubernetes. */
  smallProposalBytesMax: 64 * 1024,
  /** In multiples of that bound, the uncommitted bytes above which a leader takes no proposal. */
  uncommittedShare: 2,
  /** Of that bound, what is kept of proposals under way in case that a leader or its hand-over fails. */
  proposalsKeptShare: 1 / 8,
  /** Source: etcd maxSizePerMsg. */
  raftMessageBytesMax: 1024 * 1024,
  /** Source: etcd maxInflightMsgs. */
  raftInflightMessagesMax: 512,
  /**
   * Their bytes, which a follower with a slow disk holds in memory. Source: 320 MB/s over a line with
   * a round trip of 100 ms.
   */
  raftInflightBytesMax: 32 * 1024 * 1024,
  /**
   * Heartbeat intervals for which a follower waits for entries that later ones have overtaken. Source:
   * a choice, well below an election time-out.
   */
  earlyAppendTicks: 3,
  /** Messages that wait for them. Source: etcd streamBufSize, the most that one batch can bring. */
  earlyAppendsMax: 4_096,
  /** Bytes of entries in the apply loop's queue, above which the next ones wait in the log. */
  applyingBytesMax: 16 * 1024 * 1024,
  /**
   * Data of the log's entries in memory, above which the oldest ones stand on the disk alone.
   * A leader's own proposals come on top.
   * Source: half a second of writes at 30 MB/s, which a follower may be behind.
   */
  logMemoryBytesMax: 16 * 1024 * 1024,
  /** The same in applied entries. */
  logMemoryEntriesMax: 50_000,
  /**
   * The same for entries that no member is known to need. They die before the collector has moved
   * them to the old generation; a new leader reads from its disk what a follower still lacks.
   * Source: keeping 5,000 entries of 2 kB took 45 MB and a tenth more processor time.
   */
  logTailBytesMax: 64 * 1024,
  /**
   * What an entry takes beside its data. It counts in flight, in the apply loop's queue and when a
   * start reads the log. Source: measured as some 170.
   */
  entryOverheadBytes: 200,
  /**
   * Entries are cut from allocations of this size, which die young as well. Source: of those of 1 MiB,
   * with a tail of 512 KiB, half grew old, and up to 64 MB waited for a full collection.
   */
  proposalSlabBytes: 256 * 1024,
  /** Pieces of the log that are held after they were read back, each for a follower or two. */
  logPiecesMax: 4,
  /** Data in one such piece at most. Source: half of what may be in flight. */
  logPieceBytesMax: 16 * 1024 * 1024,
  /** Its entries at most, which are decoded in one turn. Source: about 1 MiB of the shortest. */
  logPieceEntriesMax: 30_000,
  /** Pieces go when none was used for this long, or at most twice that. */
  logPieceIdleMs: 5_000,
  /** Pieces grow until they have so many times the entries that are appended while one is read. */
  logPieceLead: 3,
  /** Entries of the log that are forgotten together, once no member needs them. */
  logTrimEntries: 500,
  /**
   * The log is kept for a follower that catches up until it has taken no entry for this long. Source:
   * etcd releaseDelayAfterSnapshot; a member with a large store starts again in a fraction of it.
   */
  lagStandstillMs: 30_000,
  /**
   * Or until it is behind by this many times what it was at first, and what the log usually holds.
   * Source: a choice, which leaves room for a burst of writes and bounds the leader's disk.
   */
  lagGrowthMax: 2,
  /**
   * For any follower it is kept while it is no longer than this share of the store. Source: a choice
   * that costs the disk little; a follower took entries of 9 kB at half the speed of a store's records.
   */
  lagStoreShare: 0.1,
  /**
   * The entries that the flags keep for followers take so many segments, or the store's size if that
   * is more. Source: the 15,000 entries of the defaults, at 34 kB each.
   */
  catchUpSegmentsMin: 8,
  /** A raised --snapshot-catchup-entries gets more room in proportion. Source: its default, by eight. */
  catchUpEntriesOfSegment: 625,
  /**
   * Segments of the log after which a snapshot is made, however few entries they hold. Source: a start
   * read some 200 MB of the log a second.
   */
  snapshotSegments: 4,
  /** The same in entries, whatever --snapshot-count says: a start holds an object for each. */
  snapshotEntriesMax: 200_000,
  /** Bytes of committed entries in one Ready. */
  raftCommittedBytesMax: 4 * 1024 * 1024,
  /**
   * Election time-outs for which a leader holds a follower's proposals while it takes a snapshot for
   * it. Source: the view of a small store took 0.7 s; a request times out 5 s later.
   */
  proposalsHeldTimeouts: 2,
  /** How often expired leases are looked for. Source: etcd lessor. */
  leaseExpiryCheckMs: 500,
  /**
   * Lease revocations proposed and not yet applied. Source: etcd's 1,000 a second, with commits of
   * 128 ms. Its maxPendingRevokes of 16 holds for each pass, and the passes overlap.
   */
  leaseRevokesPendingMax: 128,
  /**
   * No further one is proposed while their leases have this many keys, since every write and
   * linearizable read waits behind them. Source: four of Kubernetes' leases for events.
   */
  leaseRevokeKeysPendingMax: 4_000,
  /**
   * Lists of a lease's keys that are under way for one connection. Source: as many as long reads
   * run at once.
   */
  fetchedRepliesMax: 16,
  /**
   * Questions about single leases that a follower has under way to the leader, a connection each.
   * After an election all clients wait, and a handshake for each would hold up the new leader.
   */
  leaseQuestionsMax: 64,
  /**
   * The same once that leader has kept answering, as one of etcd gets every renewal by itself.
   * Source: the free sockets that Node's agent keeps.
   */
  leaseQuestionsGrownMax: 256,
  /** Requests of one LeaseKeepAlive stream that are not answered yet; further ones are not read. */
  keepAlivesOpenMax: 256,
  /** Renewals in one request to a leader of Kvorum: half of what a body may have. */
  leaseBatchRenewalsMax: 4_096,
  /** Such requests under way. */
  leaseBatchesMax: 16,
  /** One without an answer is sent a second time after this: half of the shortest default TTL. */
  leaseBatchRepeatMs: 1_000,
  /** How often what remains of a long lease is noted. Source: etcd lessor CheckpointInterval. */
  leaseCheckpointIntervalMs: 300_000,
  /** How often the storage version follows the cluster version. Source: etcd monitorVersionInterval. */
  versionMonitorMs: 4_000,
  /** How often superseded WAL segments and snapshot files are removed. Source: etcd purgeFileInterval. */
  purgeMs: 30_000,
  /** Connections that the system keeps for a port until they are accepted. */
  connectionBacklogMax: 1_024,
  /** File descriptors that clients' connections leave free. Source: etcd reservedInternalFDNum. */
  descriptorsKept: 150,
  /** Of these, for connections of other members; a member's own are 40 to 70, and 4 for each other one. */
  memberConnectionsKept: 40,
  /** Of these, for connections that wait until another one closes; more are closed at once. */
  waitingConnectionsMax: 16,
  /** Share of the file descriptors that clients get even if fewer than `descriptorsKept` remain. */
  clientShareMin: 0.25,
  /** With this many others unused, `leaseQuestionsGrownMax` may apply. Source: four times that. */
  descriptorsPlenty: 1_024,
  /** Between two lines of the log about connections that were closed for want of a place. */
  refusalReportMs: 60_000,
  /**
   * Silence on a TCP connection after which the system asks whether the far end still stands; 10 s
   * later a vanished one is closed. Source: etcd's 30 s and eight probes 30 s apart.
   */
  keepAliveProbeDelayMs: 240_000,
  /** Connections accepted before the member serves; it has joined its cluster by then. */
  earlyConnectionsMax: 512,
  /** A client that says nothing for this long after connecting is dropped. */
  firstBytesTimeoutMs: 10_000,
  /** A turn of the event loop from which on busy connections wait until new ones are accepted. */
  slowTurnMs: 20,
  /** They wait for this long after the last one, which has time to ask. */
  newcomerMs: 10,
  /** They wait no longer than such a turn took, within these bounds: both sides get half of the time. */
  acceptingMs: { least: 50, most: 2_000 },
  /** HTTP requests that wait for the answers before theirs on a connection; more end it. */
  pipelinedRequestsMax: 1_000,
  /** From the first byte of an HTTP request to the end of its head. Source: Node's default. */
  requestHeadTimeoutMs: 60_000,
  /** Of that head; a proxy's login cookies may be more than Node's 16 KiB. Source: as over HTTP/2. */
  requestHeadBytesMax: 64 * 1024,
} as const;
