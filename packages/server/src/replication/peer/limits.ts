/** Limits and intervals of the traffic between members. */
export const peerLimits = {
  /** Default of `StreamTimeouts.readMs`. Source: etcd rafthttp DefaultConnReadTimeout. */
  streamReadTimeoutMs: 5_000,
  /** Default of `StreamTimeouts.writeMs`. Source: etcd DefaultConnWriteTimeout. */
  streamWriteTimeoutMs: 5_000,
  /** Link heartbeats in a read time-out, on an otherwise silent stream. Source: etcd ConnReadTimeout / 3. */
  linkHeartbeatsPerReadTimeout: 3,
  /** A probe without a response has failed. */
  probeTimeoutMs: 5_000,
  /** How often silent and stuck streams are looked for. */
  streamCheckMs: 500,
  /** Between two dials of one stream. Source: etcd DialRetryFrequency. */
  redialMs: 100,
  /** Added to the election time-out for the time a connection may take. Source: etcd peerDialTimeout. */
  dialTimeoutBaseMs: 1_000,
  /** For TLS, and for the probe before a snapshot. Source: etcd's TLSHandshakeTimeout. */
  handshakeTimeoutMs: 10_000,
  /**
   * The idle time before TCP keepalive probes begin. Source: Node then gives the peer ten seconds
   * to respond, which makes `snapshotStallMs`.
   */
  tcpKeepAliveMs: 20_000,
  /**
   * Connect time-out for one of a name's several addresses: the smaller of the two shares, so that
   * the next address is tried in time.
   * Source: `msMin` is Node's default, and equals a dial's share at the default election time-out.
   */
  addressTimeout: { msMin: 250, shareOfDial: 1 / 8, shareOfCall: 1 / 3 },
  /** Messages written to one stream that the socket has not taken. Source: etcd streamBufSize. */
  streamQueueMessagesMax: 4_096,
  /** Bytes of them; above it messages are dropped, as by etcd when its channel is full. */
  streamQueueBytesMax: 64 * 1024 * 1024,
  /** A socket has at most twice this to write, which a 0.5 MB/s link sends in the 5 s time-out. */
  streamPieceBytes: 1024 * 1024,
  /** Posts to one peer at the same time. Source: etcd connPerPipeline. */
  pipelinePostsMax: 4,
  /** Messages that wait for a post. Source: etcd pipelineBufSize. */
  pipelineQueueMessagesMax: 64,
  /** Bytes of entries among them. */
  pipelineQueueBytesMax: 64 * 1024 * 1024,
  /** A post without a response is given up; etcd waits for ever. */
  pipelineTimeoutMs: 10_000,
  /** A repeated message of proposals is dropped if about this many later ones have arrived. */
  proposalsRememberedMax: 8_192,
  /** One message on a stream or in a post. Source: etcd's limit of the message stream's decoder. */
  messageBytesMax: 512 * 1024 * 1024,
  /** The message at the head of a snapshot. Source: etcd snapshotLimitByte. */
  snapshotMessageBytesMax: 64 * 1024 * 1024,
  /** Snapshots being sent, and as many being received. Source: etcd maxInFlightMsgSnap. */
  snapshotsInFlightMax: 16,
  /** A snapshot has failed if the far end needs this long for one chunk, about a mebibyte. */
  snapshotStallMs: 30_000,
  /** From a snapshot's last byte to the response: the receiver syncs the file first. */
  snapshotResponseTimeoutMs: 300_000,
  /** Members known only from the headers of their requests. */
  remotesMax: 128,
  /** Between two looks for other clusters at the URLs of --join, and for a changed peer URL. */
  peerCheckMs: 5_000,
  /** How long a member of another cluster is reported after it was last seen. */
  strangerMs: 60_000,
  /** Between two log lines about the same stranger, or about a changed peer URL. */
  reminderMs: 60_000,
  /** Body of a response that is either empty or an error's text. */
  responseBytesMax: 64 * 1024,
  /** Period of the probes of each peer. Source: etcd proberInterval. */
  probeMs: 4_000,
  /** After an unhealthy probe, until its state is logged again. Source: etcd statusErrorInterval. */
  probeLogUnhealthyMs: 5_000,
  /** The same while all is well. Source: etcd statusMonitoringInterval. */
  probeLogHealthyMs: 30_000,
  /** Difference of two members' clocks that is worth a line in the log. Source: etcd monitorProbingStatus. */
  clockDriftMs: 1_000,
  /** Body of a lease request or of a hash request. Source: etcd maxLeaseHTTPRequestSize. */
  requestBodyBytesMax: 64 * 1024,
  /**
   * Body of a lease response, which may hold all keys of a lease. Source: etcd
   * maxLeaseHTTPResponseSize.
   */
  leaseResponseBytesMax: 100 * 1024 * 1024,
  /** How long a joining member waits for a silent member before it relies on the others. */
  nextQuestionMs: 1_000,
  /** Body of GET /members. */
  membersBytesMax: 4 * 1024 * 1024,
  /** A request whose body stalls this long has its connection closed; like `snapshotStallMs`. */
  bodyStallMs: 30_000,
  /** Idle time-out of an accepted connection; as long as the slowest response may take. */
  connectionIdleTimeoutMs: 300_000,
  /** Entry data or a chunk from this size on goes to the socket as it is; below, a copy is cheaper. */
  referencedDataBytesMin: 8 * 1024,
} as const;
