/** The node's own limits and intervals. Those of the API are in `@kvorum/api`. */
export const serverLimits = {
  /** A wait of the start that lasts this long is logged as a warning, and again at this interval. */
  waitReminderMs: 10_000,
  /** The gap between committed and applied entries above which proposals are refused. Source: etcd maxGapBetweenApplyAndCommitIndex. */
  applyGapEntriesMax: 5_000,
  /** Base of the request time-out, to which two election time-outs are added. Source: etcd ReqTimeout. */
  requestTimeoutBaseMs: 5_000,
  /** How often waiting proposals and reads are checked for a time-out. */
  timeoutCheckMs: 100,
  /** Committed entries that the apply loop applies before it yields to the event loop. */
  applyEntriesPerTurnMax: 5_000,
  /** The apply loop's time slice, for slow entries. Source: the default heartbeat interval. */
  applyTurnMsMax: 100,
  /**
   * Bytes applied per time slice while there are watchers, so that a watch can send more per turn
   * than the writes add. Source: with 1,000 writers of 10 kB a watch lagged by some 50 revisions;
   * with twice this limit, by 500.
   */
  watchedTurnBytesMax: 256 * 1024,
  /** This member's in-flight proposals (not yet applied). Further requests are queued. */
  proposalsInFlightMax: 4_096,
  /** How often a follower sends one more proposal while those in flight stall. Five heartbeats. */
  proposalProbeMs: 500,
  /** How long into a WAL write a follower still forwards proposals. Source: etcd's slow sync. */
  forwardingMsMax: 1_000,
  /** Requests queued behind in-flight proposals or for a leader. More get "too many requests". */
  proposalsWaitingMax: 100_000,
  /** Membership changes that this member's clients wait for. More get "too many requests". */
  confChangesWaitingMax: 1_000,
  /** Limit on the bytes of queued proposals; see `memoryBudgetsOf`. */
  proposalsQueuedBytesMax: 256 * 1024 * 1024,
  /**
   * Budget for this member's large in-flight proposals, as a fraction of the queued bytes limit.
   */
  proposalsInFlightFraction: 1 / 4,
  /** A longer request counts as large. Source: above most objects of Kubernetes. */
  smallProposalBytesMax: 64 * 1024,
  /** Uncommitted bytes above which a leader refuses proposals, in multiples of that limit. */
  uncommittedShare: 2,
  /** Fraction of that limit for in-flight proposals kept in case a leader or its transfer fails. */
  proposalsKeptShare: 1 / 8,
  /** Source: etcd maxSizePerMsg. */
  raftMessageBytesMax: 1024 * 1024,
  /** Source: etcd maxInflightMsgs. */
  raftInflightMessagesMax: 512,
  /**
   * Bytes of in-flight messages, which a follower with a slow disk holds in memory. Source: 320
   * MB/s over a link with a round trip of 100 ms.
   */
  raftInflightBytesMax: 32 * 1024 * 1024,
  /**
   * How many heartbeat intervals a follower waits for entries that later ones have overtaken.
   * Source: a choice, well below an election time-out.
   */
  earlyAppendTicks: 3,
  /** Out-of-order appends held meanwhile. Source: etcd streamBufSize, the most in one batch. */
  earlyAppendsMax: 4_096,
  /** Bytes of entries in the apply loop's queue. Further entries wait in the Raft log. */
  applyingBytesMax: 16 * 1024 * 1024,
  /**
   * Bytes of Raft log entries kept in memory. Above this, the oldest are kept only in the WAL. A
   * leader's own proposals come on top.
   * Source: half a second of writes at 30 MB/s, which a follower may be behind.
   */
  logMemoryBytesMax: 16 * 1024 * 1024,
  /** The same limit as a number of applied entries. */
  logMemoryEntriesMax: 50_000,
  /**
   * The same limit in bytes for entries that no member is known to need. They are freed before the
   * garbage collector promotes them to the old generation. A new leader reads what a follower still
   * lacks from its WAL. Source: keeping 5,000 entries of 2 kB took 45 MB and a tenth more CPU time.
   */
  logTailBytesMax: 64 * 1024,
  /**
   * An entry's memory overhead beside its data. It counts for messages in flight, in the apply
   * loop's queue and when a start reads the WAL. Source: measured as some 170.
   */
  entryOverheadBytes: 200,
  /**
   * Entries are allocated from slabs of this size, which also die young. Source: with slabs of 1
   * MiB and a tail of 512 KiB, half were promoted, and up to 64 MB waited for a full collection.
   */
  proposalSlabBytes: 256 * 1024,
  /** Chunks read back from the WAL that are cached. Each serves a follower or two. */
  walChunksMax: 4,
  /** Limit on the data in one such chunk. Source: half of what may be in flight. */
  walChunkBytesMax: 16 * 1024 * 1024,
  /** Limit on a chunk's entries, all decoded in one turn. Source: about 1 MiB of the shortest. */
  walChunkEntriesMax: 30_000,
  /** The chunks are dropped when none was used for this long, or at most twice as long. */
  walChunkIdleMs: 5_000,
  /** A chunk grows until it holds this multiple of the entries appended while it is read. */
  walChunkLead: 3,
  /** Entries that no member needs are dropped from the Raft log in batches of this size. */
  logTrimEntries: 500,
  /**
   * The Raft log is kept for a follower that is catching up, until it has accepted no entry for
   * this long. Source: etcd releaseDelayAfterSnapshot; a member with a large store starts again in
   * a fraction of it.
   */
  lagStandstillMs: 30_000,
  /**
   * The Raft log is also no longer kept once the follower's lag exceeds this multiple of its
   * initial lag and of the log's usual length. Source: a choice, which allows for a burst of writes
   * and bounds the leader's disk use.
   */
  lagGrowthMax: 2,
  /**
   * The Raft log is kept for any follower while the part it lacks is at most this fraction of the
   * store's size. Source: a choice that costs the disk little; a follower took entries of 9 kB at
   * half the speed of a store's records.
   */
  lagStoreShare: 0.1,
  /**
   * Entries that the flags keep for followers may fill this many WAL segments, or the store's size
   * if that is more. Source: the 15,000 entries of the defaults, at 34 kB each.
   */
  catchUpSegmentsMin: 8,
  /** A higher --snapshot-catchup-entries gets a segment per this many. Source: its default / 8. */
  catchUpEntriesOfSegment: 625,
  /**
   * A snapshot is made after this many WAL segments, however few entries they hold. Source: a start
   * read some 200 MB of the WAL a second.
   */
  snapshotSegments: 4,
  /**
   * The same limit in entries, whatever --snapshot-count says: a start holds an object for each.
   */
  snapshotEntriesMax: 200_000,
  /** Bytes of committed entries in one Ready. */
  raftCommittedBytesMax: 4 * 1024 * 1024,
  /**
   * Election time-outs for which a leader holds a follower's proposals while it takes a snapshot for
   * it. Source: the view of a small store took 0.7 s; a request times out 5 s later.
   */
  proposalsHeldTimeouts: 2,
  /** How often the leader checks for expired leases. Source: etcd lessor. */
  leaseExpiryCheckMs: 500,
  /**
   * Lease revocations proposed and not yet applied. Source: etcd's 1,000 a second, with commits of
   * 128 ms. Its maxPendingRevokes of 16 holds for each pass, and the passes overlap.
   */
  leaseRevokesPendingMax: 128,
  /**
   * No further revocation is proposed while the pending ones' leases have this many keys, since
   * every write and linearizable read waits behind them. Source: four of Kubernetes' leases for
   * events.
   */
  leaseRevokeKeysPendingMax: 4_000,
  /** In-flight requests for a lease's keys, per connection. Source: the slots for long reads. */
  fetchedResponsesMax: 16,
  /**
   * A follower's in-flight requests to the leader about single leases, each on its own connection.
   * After an election all clients wait, and a handshake for each would hold up the new leader.
   */
  leaseQuestionsMax: 64,
  /**
   * The same limit once that leader has kept responding, since an etcd leader gets each renewal as
   * a separate request. Source: the free sockets that Node's agent keeps.
   */
  leaseQuestionsGrownMax: 256,
  /**
   * Requests without a response on one LeaseKeepAlive stream. At this limit the stream is paused.
   */
  keepAlivesOpenMax: 256,
  /** Renewals in one request to a Kvorum leader: half of what a body may hold. */
  leaseBatchRenewalsMax: 4_096,
  /** Limit on such requests in flight. */
  leaseBatchesMax: 16,
  /**
   * A batch without a response is resent once after this time: half of the shortest default TTL.
   */
  leaseBatchRepeatMs: 1_000,
  /**
   * How often a long lease's remaining TTL is checkpointed. Source: etcd lessor CheckpointInterval.
   */
  leaseCheckpointIntervalMs: 300_000,
  /** How often the storage version follows the cluster version. Source: etcd monitorVersionInterval. */
  versionMonitorMs: 4_000,
  /** The default of --max-wals. Up to this many yield to the WAL's bound in bytes. */
  walsDefault: 5,
  /** How often superseded WAL segments and snapshot files are removed. Source: etcd purgeFileInterval. */
  purgeMs: 30_000,
  /** The listen backlog: connections that the OS queues for a port until they are accepted. */
  connectionBacklogMax: 1_024,
  /** File descriptors that client connections may not use. Source: etcd reservedInternalFDNum. */
  descriptorsKept: 150,
  /**
   * How many of these are for other members' connections. A member itself uses 40 to 70
   * descriptors, and 4 more for each other member.
   */
  memberConnectionsKept: 40,
  /** How many of these are for connections that wait for a slot. More are closed at once. */
  waitingConnectionsMax: 16,
  /** How many of these each client or metrics port has for probes, when all slots are taken. */
  probeConnectionsMax: 8,
  /** Heap of a connection. Source: 8,000 to 9,000 in Node 26. */
  connectionBytes: 8_000,
  /** A connection with TLS has most of its memory in OpenSSL, outside the heap. */
  tlsConnection: { heapBytes: 12_000, residentBytes: 45_000 },
  /** The heap that HTTP/1.1 or a WebSocket adds to either. Source: 1,300 with a watch in Node 26. */
  http1ExtraBytes: 3_500,
  /** Heap of a lease. Source: 230 in Node 26, and more while its tables grow. */
  leaseBytes: 300,
  /**
   * Fraction of the file descriptors that clients get even if fewer than `descriptorsKept` remain.
   */
  clientShareMin: 0.25,
  /** Spare descriptors needed for `leaseQuestionsGrownMax` to apply. Source: four times that. */
  descriptorsPlenty: 1_024,
  /** From this fraction of the clients' memory or connections on, the log and an alert warn. */
  clientsWarningFraction: 0.8,
  /** Minimum interval between log lines about refusals for lack of descriptors or memory. */
  refusalReportMs: 60_000,
  /**
   * Idle time on a TCP connection after which the OS sends keepalive probes. A dead connection is
   * closed 10 s later. Source: etcd's 30 s and eight probes 30 s apart.
   */
  keepAliveProbeDelayMs: 240_000,
  /** Connections accepted before the member serves; it has joined its cluster by then. */
  earlyConnectionsMax: 512,
  /** A client that says nothing for this long after connecting is dropped. */
  firstBytesTimeoutMs: 10_000,
  /** After an event-loop turn this slow, busy connections pause until new ones are accepted. */
  slowTurnMs: 20,
  /** The pause lasts this long after the last new connection, so that it can send its request. */
  newcomerMs: 10,
  /**
   * The pause is no longer than the slow turn, within these bounds: each side gets half the time.
   */
  acceptingMs: { least: 50, most: 2_000 },
  /** Pipelined HTTP requests that may wait on one connection. More close the connection. */
  pipelinedRequestsMax: 1_000,
  /** From the first byte of an HTTP request to the end of its head. Source: Node's default. */
  requestHeadTimeoutMs: 60_000,
  /**
   * Size limit of an HTTP request's head. A proxy's login cookies may exceed Node's 16 KiB. Source:
   * as over HTTP/2.
   */
  requestHeadBytesMax: 64 * 1024,
} as const;
