/**
 * Every bound of the transport, with its unit in its name and its source beside it. A server may
 * override single values (`GrpcServerOptions.limits`); tests do, to reach a bound quickly.
 */
export interface TransportLimits {
  /** Largest frame payload accepted: SETTINGS_MAX_FRAME_SIZE, RFC 9113 6.5.2 (its initial value). */
  readonly receiveFrameBytesMax: number;
  /** Receive window of a stream once it is open, see `StreamWindows`. */
  readonly streamWindowBytes: number;
  /**
   * Budget for all large requests that are arriving or await a response, see `UploadBudget`.
   * Source: twice what a member has in flight of such writes.
   */
  readonly uploadsBytesMax: number;
  /**
   * Receive window of a connection, raised from 65,535 by the first WINDOW_UPDATE. It bounds what a
   * client has in flight under overload: some ten thousand small requests.
   */
  readonly connectionWindowBytes: number;
  /**
   * The window of a distant client grows up to this, see `DistanceCredit`. Source: about
   * `backlogBytesMax`, beyond which the socket is paused and the end of the connection is not seen.
   */
  readonly distantWindowBytesMax: number;
  /** The window of a connection once a message of `largeMessageBytes` has begun on it. */
  readonly wideWindowBytes: number;
  readonly largeMessageBytes: number;
  /** Such a connection gets a WINDOW_UPDATE at least this often while its data arrive. */
  readonly windowUpdateIntervalMs: number;
  /** A smaller chunk is processed at once, whatever the load: about 30 small requests. */
  readonly lightChunkBytes: number;
  /** Time budget for processing larger chunks in one turn of the event loop. */
  readonly readTurnMs: number;
  /** A turn processes at least this many bytes, however long that takes. */
  readonly readTurnBytesMin: number;
  /** The time slice of one backlogged connection. */
  readonly readSliceMs: number;
  /** Backlog size at which a socket is paused: per connection, then in total. */
  readonly backlogBytesMax: number;
  readonly backlogsBytesMax: number;
  /** HPACK table offered to the client: SETTINGS_HEADER_TABLE_SIZE, RFC 9113 6.5.2 (initial value). */
  readonly headerTableBytes: number;
  /** Decoded header list, counted as RFC 9113 6.5.2 says (name + value + 32); announced. */
  readonly headerListBytesMax: number;
  /** Compressed header block over all its CONTINUATION frames; CVE-2024-27316 and its family. */
  readonly headerBlockBytesMax: number;
  /** CONTINUATION frames of one header block; CVE-2024-27316 and its family. */
  readonly continuationFramesMax: number;
  /** Header blocks remembered by one connection. */
  readonly headerCacheEntries: number;
  /** Longest header block worth remembering. */
  readonly headerCacheBlockBytesMax: number;
  /** Open streams of a connection. It is announced, so clients wait; more are REFUSED_STREAM. */
  readonly openStreamsMax: number;
  /** Bytes of unfinished or undelivered messages per connection; exceeding it fails the call. */
  readonly heldReceiveBytesMax: number;
  /** Memory of the open requests of all connections, see `RequestBudget`. More fail. */
  readonly requestsBytesMax: number;
  /**
   * Queued response bytes of one connection above which `SendBufferState.isShort` holds and new
   * streams get REFUSED_STREAM. Methods with `isRefusedLast` are accepted until halfway to the hard
   * limit: behind a proxy many clients share a connection, and some must not fail the others.
   */
  readonly queuedResponseSoftBytesMax: number;
  /**
   * Response bytes queued for one connection above which a unary call with a long response is
   * failed.
   */
  readonly queuedResponseHardBytesMax: number;
  /** A connection above that limit is closed if its client reads nothing for this long. */
  readonly stuckReaderMs: number;
  /**
   * Budget for the queued responses of all connections. From half of it on, `allowanceBytes` is
   * smallest; beyond it, busy connections count as congested. Nothing blocks on this budget, or one
   * client could stop all others.
   */
  readonly sharedQueueBytes: number;
  /**
   * Memory of the unread responses of all connections above which reads wait, and streams that are
   * not read are reset; see `StalledReaders`.
   */
  readonly unreadBytesMax: number;
  /** The least `allowanceBytes`. Source: `streamHighBytes`, so that its handler waits after each. */
  readonly allowanceBytesMin: number;
  /** What a connection may have queued at full speed, whatever the others have. */
  readonly ownQueueBytes: number;
  /** A client that resets a stream within this time has not waited for a response. */
  readonly rapidResetMs: number;
  /** Rapid resets and those for client errors: burst and refill. CVE-2023-44487, CVE-2025-8671. */
  readonly resetBurst: number;
  readonly resetsPerSecond: number;
  /** SETTINGS frames: burst and refill. CVE-2019-9515. */
  readonly settingsBurst: number;
  readonly settingsPerSecond: number;
  /** Frames without progress (empty DATA, PRIORITY, unknown types...): CVE-2019-9518, -9513. */
  readonly idleFrameBurst: number;
  readonly idleFramesPerSecond: number;
  /**
   * A WINDOW_UPDATE that leaves a smaller window is an idle frame: CVE-2019-9511 (data dribble).
   */
  readonly tinyWindowBytes: number;
  /**
   * A connection is closed above this many unread bytes outside flow control (acknowledgements,
   * resets, trailers): CVE-2019-9512, -9514, -9515.
   */
  readonly unreadResponseBytesMax: number;
  /** Pings beyond the keepalive policy before GOAWAY: grpc-go's maxPingStrikes. */
  readonly pingStrikesMax: number;
  /** Without a stream, pings closer than this are strikes: grpc-go's defaultPingTimeout, 2 h. */
  readonly idlePingIntervalMs: number;
  /** How long `Peer.probe` waits, unless the keepalive's time-out is shorter. Own figure. */
  readonly probeTimeoutMs: number;
  /** After a pause, properly spaced pings from this long a period may arrive all at once. */
  readonly heldPingsMs: number;
  /**
   * Minimum interval between acks of bandwidth pings; see `PingAcks`. Source: several times
   * what a call takes with 1,000 busy connections.
   */
  readonly measuringPingIntervalMs: number;
  /** From the accepted socket to the preface and the first SETTINGS. */
  readonly handshakeTimeoutMs: number;
  /** From our SETTINGS to their acknowledgement: SETTINGS_TIMEOUT, RFC 9113 6.5.3. */
  readonly settingsAckTimeoutMs: number;
  /** How long a connection that was told to go away may take to read its last bytes. */
  readonly lingerMs: number;
  /** How long `drain` waits for the PING that proves the first GOAWAY arrived (RFC 9113 6.8). */
  readonly drainPingTimeoutMs: number;
  /**
   * Replaces `drainPingTimeoutMs` and `lingerMs` if a long response may still be in the kernel.
   * Source: grpc-go.
   */
  readonly drainBehindResponsesMs: number;
  /** Width of one slot of the deadline wheel. */
  readonly deadlineSlotMs: number;
  /** Responses up to this size are copied into the pooled output; larger ones go by reference. */
  readonly copyResponseBytesMax: number;
  /** Size of one pooled output chunk. */
  readonly outputChunkBytes: number;
  /** Output handed to the socket at one time before the queues wait for the next turn. */
  readonly outputHighBytes: number;
  /**
   * Budget of queued bytes written per turn over all connections, so that calls are served in
   * between: about 2 ms of copying and system calls. One connection's flush may overshoot it. With
   * a smaller budget, a 1 MB list would wait for many busy turns.
   */
  readonly turnBytesMax: number;
  /** High-water mark of a stream's queue: backpressure begins here and ends at half of it. */
  readonly streamHighBytes: number;
  /**
   * Replaces `outputHighBytes` and `streamHighBytes` for a feed, see `StreamCall.isFeed`. Source: with
   * half of it, a watch that was behind did not gain on 1,000 writers of 10 kB values.
   */
  readonly feedHighBytes: number;
  /** Body of one HTTP/2 request that is not gRPC. */
  readonly requestBodyBytesMax: number;
}

/** The longest response. Source: etcd's maxSendBytes. */
export const RESPONSE_BYTES_MAX = 2 ** 31 - 1;

/**
 * A connection is closed at this multiple of `queuedResponseHardBytesMax`, even if its client reads.
 * Own figure.
 */
export const QUEUE_CEILING_FACTOR = 4;

/** Above this fraction of `heldReceiveBytesMax`, messages don't preallocate: calls would fail. */
export const PREALLOCATE_FRACTION = 1 / 16;

const KIB = 1024;
const MIB = 1024 * KIB;

export const defaultLimits: TransportLimits = {
  receiveFrameBytesMax: 16 * KIB,
  streamWindowBytes: MIB,
  uploadsBytesMax: 128 * MIB,
  connectionWindowBytes: MIB,
  distantWindowBytesMax: 4 * MIB,
  wideWindowBytes: 16 * MIB,
  largeMessageBytes: 64 * KIB,
  windowUpdateIntervalMs: 1_000,
  lightChunkBytes: 4 * KIB,
  readTurnMs: 10,
  readTurnBytesMin: 512 * KIB,
  readSliceMs: 1,
  backlogBytesMax: 4 * MIB,
  backlogsBytesMax: 256 * MIB,
  headerTableBytes: 4 * KIB,
  headerListBytesMax: 64 * KIB,
  headerBlockBytesMax: 64 * KIB,
  continuationFramesMax: 32,
  headerCacheEntries: 64,
  headerCacheBlockBytesMax: KIB,
  openStreamsMax: 65_536,
  heldReceiveBytesMax: 256 * MIB,
  requestsBytesMax: Number.POSITIVE_INFINITY,
  queuedResponseSoftBytesMax: 256 * MIB,
  queuedResponseHardBytesMax: 1024 * MIB,
  stuckReaderMs: 10_000,
  sharedQueueBytes: 256 * MIB,
  unreadBytesMax: Number.POSITIVE_INFINITY,
  allowanceBytesMin: 64 * KIB,
  ownQueueBytes: 256 * KIB,
  rapidResetMs: 10,
  resetBurst: 20_000,
  resetsPerSecond: 2_000,
  settingsBurst: 100,
  settingsPerSecond: 10,
  idleFrameBurst: 10_000,
  idleFramesPerSecond: 1_000,
  tinyWindowBytes: 32,
  unreadResponseBytesMax: 4 * MIB,
  pingStrikesMax: 2,
  idlePingIntervalMs: 2 * 60 * 60 * 1000,
  probeTimeoutMs: 5_000,
  heldPingsMs: 60_000,
  measuringPingIntervalMs: 250,
  handshakeTimeoutMs: 20_000,
  settingsAckTimeoutMs: 30_000,
  lingerMs: 1_000,
  drainPingTimeoutMs: 1_000,
  drainBehindResponsesMs: 5_000,
  deadlineSlotMs: 10,
  copyResponseBytesMax: 8 * KIB,
  outputChunkBytes: 64 * KIB,
  outputHighBytes: 512 * KIB,
  turnBytesMax: 4 * MIB,
  streamHighBytes: 64 * KIB,
  feedHighBytes: 4 * MIB,
  requestBodyBytesMax: 16 * MIB,
};

/**
 * The window that a stream begins with. Source: about HTTP/2's initial window, which a client may use
 * before it has the server's settings.
 */
export function initialWindowBytesOf({ streamWindowBytes }: TransportLimits): number {
  return Math.min(streamWindowBytes, 64 * KIB);
}

/** Admission control for large requests, see `uploads/`. Own figures. */
export const uploads = {
  /** An admitted upload counts for at most this long: more than a member's write timeout. */
  claimMs: 10_000,
  /** If no upload was admitted for this long, one is admitted even though the budget is spent. */
  stepMs: 100,
  /** An upload stops counting after this many steps without data. */
  silentStepsMax: 10,
  /** The fraction of the budget that may be arriving on one connection. */
  connectionFraction: 1 / 4,
  /** A connection gets that fraction anew when all its uploads are silent for this many steps. */
  blockedSteps: 2,
  /**
   * Windows narrow only when waiting uploads' initial windows exceed this fraction of the budget.
   */
  longQueuesFraction: 1 / 4,
  /** They narrow only on connections with at least this many waiting uploads. */
  longQueueUploads: 8,
  /** The narrowed initial window. Source: `heldReceiveBytesMax` over `openStreamsMax`. */
  narrowWindowBytes: 4 * KIB,
  /**
   * A full initial window is denied for this long after a wait. If unused for this long, it may
   * pass to another connection.
   */
  calmMs: 10_000,
} as const;

/** What requests count for in `RequestBudget`. The sizes on the heap are estimates. */
export const requests = {
  /** A byte on the heap counts this many times, since the heap may be a quarter of the memory. */
  heapWeight: 4,
  /** Heap of a stream and of a simple call on it. */
  streamBytes: 640,
  /** The same for a request that is not gRPC. */
  plainStreamBytes: 6 * KIB,
  /** Heap of a header's name or value beside its characters. */
  fieldBytes: 16,
  /** Heap of a message that waits for a paused handler. */
  messageBytes: 104,
  /** The fraction of the budget that is open to every connection. */
  commonShare: 7 / 8,
  /** The remainder is for connections that hold at most this. */
  modestBytes: 128 * KIB,
  /** The reserve beyond the budget, as a fraction of it. */
  reserveShare: 1 / 16,
  /** Minimum interval between reports that the common part is spent. */
  reportMs: 60_000,
} as const;

/** A response has stalled if its client read nothing in `stepsMax` steps. Own figures. */
export const stalls = { stepMs: 100, stepsMax: 10 } as const;

/** How the window follows a client's distance, see `DistanceCredit`. Own figures. */
export const distance = {
  /** Shorter messages earn no credit: the small window already holds thousands of them. */
  messageBytesMin: KIB,
  /** A nearer client keeps the small window, which carries 25 MB a second or more. */
  roundTripMsMin: 20,
  /** A longer handshake counts as this long: one of the two ends was probably busy. */
  roundTripMsMax: 300,
  /**
   * The window holds what the server processes in this many round trips. With two it could not
   * grow, since a full window may carry only half its size per round trip.
   */
  roundTrips: 3,
} as const;

/** When a stream's queue copies its pieces. Source: Node's pool and its reads have 64 KiB. */
export const backedUp = {
  /** This many pieces are queued without copying; they keep at most 1 MiB alive. */
  pieces: 16,
  /** A piece this long or longer is not copied: it keeps at most 16 times its size alive. */
  shortBytes: 4096,
  /** Nor are pieces of this length or more that follow each other in one buffer, see `SendQueue`. */
  runPieceBytes: 512,
  /** Size of each buffer that the queue allocates for its copies. */
  ownBytes: 16_384,
} as const;

/** How much of a long response is made at a time. */
export const portions = {
  /**
   * The fraction of `sharedQueueBytes` for long responses, so that lists don't crowd out watches.
   */
  queueShare: 1 / 2,
  /** See `SendBufferState.isBacklogged`. Source: sixteen pages of a cluster's objects. */
  backlogBytes: 32 * MIB,
  /** A chunk takes this fraction of what is free. Source: a member runs 16 long reads at once. */
  freeShare: 1 / 16,
  /**
   * A chunked response reserves up to this much of the connection's send budget when it begins.
   * Otherwise all waiting reads would begin at once, share the link, and miss their deadlines
   * together.
   */
  promisedBytesMax: 8 * MIB,
  /** A stream has stalled if its window is closed and it sent less than `stalledBytes` in this time. */
  stalledMs: 100,
  /** Source: half of HTTP/2's default window. */
  stalledBytes: 32 * KIB,
} as const;

/** When a connection counts as congested, so that its watches get short responses. */
export const crowding = {
  /**
   * Headroom below `queuedResponseSoftBytesMax` that is kept free for each stream: two short
   * responses. With three quarters always kept free, 200 watches of Go's client took a fifth
   * longer.
   */
  streamBytes: 64 * 1024,
  /** At least this fraction of that limit is kept free, for streams that are yet to be opened. */
  freeShareMin: 1 / 8,
  /** A connection is never congested below this fraction, however many streams are open. */
  shareMin: 1 / 4,
} as const;
