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
   * Large requests of all connections that arrive or await their answers, see `UploadRoom`.
   * Source: twice what a member has in flight of such writes.
   */
  readonly uploadsBytesMax: number;
  /**
   * Receive window of a connection, raised from 65,535 by the first WINDOW_UPDATE. It bounds what a
   * client that sends more than is served has under way: some ten thousand small requests.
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
  readonly uploadSignMs: number;
  /** A chunk below this is read at once, however much others have sent: about 30 small requests. */
  readonly lightChunkBytes: number;
  /** How long larger chunks are read in one turn of the event loop before the others wait. */
  readonly readTurnMs: number;
  /** Bytes that are read in a turn, however long it takes. */
  readonly readTurnBytesMin: number;
  /** How long one of the connections that wait is read before the next one. */
  readonly readShareMs: number;
  /** Read-ahead bytes at which a waiting socket is paused: per connection, then in total. */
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
  /**
   * Reply bytes queued for one connection above which its `ConnectionRoom` is short, and new streams are
   * REFUSED_STREAM. Those of a method that `isRefusedLast` are taken up to half the way to the hard
   * limit: behind a proxy the connection is that of many clients, and some must not fail the others.
   */
  readonly queuedReplySoftBytesMax: number;
  /** Reply bytes queued for one connection above which a unary call with a long reply is failed. */
  readonly queuedReplyHardBytesMax: number;
  /** A connection above that limit is closed when its client takes nothing for so long. */
  readonly stuckReaderMs: number;
  /**
   * Reply bytes queued for all connections. Portions are shortest from half of it on, and busy
   * connections are crowded beyond it. Nothing waits for it, or one client could stop all others.
   */
  readonly sharedQueueBytes: number;
  /** The shortest portion. Source: `streamHighBytes`, so that its handler waits after each. */
  readonly portionBytesMin: number;
  /** What a connection may have queued at full speed, whatever the others have. */
  readonly ownQueueBytes: number;
  /** A client that resets a stream within this time has not waited for an answer. */
  readonly rapidResetMs: number;
  /** Such resets, and those that a client provokes: burst and refill. CVE-2023-44487, CVE-2025-8671. */
  readonly resetBurst: number;
  readonly resetsPerSecond: number;
  /** SETTINGS frames: burst and refill. CVE-2019-9515. */
  readonly settingsBurst: number;
  readonly settingsPerSecond: number;
  /** Frames that move nothing (empty DATA, PRIORITY, unknown types...): CVE-2019-9518, -9513. */
  readonly idleFrameBurst: number;
  readonly idleFramesPerSecond: number;
  /** A WINDOW_UPDATE that leaves a window below this moves nothing: CVE-2019-9511 (data dribble). */
  readonly tinyWindowBytes: number;
  /**
   * Replies outside flow control (acknowledgements, resets, trailers) that wait for a client which
   * does not read, above which it is closed: CVE-2019-9512, -9514, -9515.
   */
  readonly unreadReplyBytesMax: number;
  /** Pings beyond the keepalive policy before GOAWAY: grpc-go's maxPingStrikes. */
  readonly pingStrikesMax: number;
  /** Without a stream, pings closer than this are strikes: grpc-go's defaultPingTimeout, 2 h. */
  readonly idlePingIntervalMs: number;
  /** After a pause, properly spaced pings from this long a period may arrive all at once. */
  readonly heldPingsMs: number;
  /**
   * Between two answers to the pings that measure bandwidth; see `PingAnswers`. Source: several times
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
   * Replaces `drainPingTimeoutMs` and `lingerMs` if a long reply may still be in the kernel.
   * Source: grpc-go.
   */
  readonly drainBehindRepliesMs: number;
  /** Width of one slot of the deadline wheel. */
  readonly deadlineSlotMs: number;
  /** Replies up to this size are copied into the pooled output; larger ones go by reference. */
  readonly copyReplyBytesMax: number;
  /** Size of one pooled output chunk. */
  readonly outputChunkBytes: number;
  /** Output handed to the socket at one time before the queues wait for the next turn. */
  readonly outputHighBytes: number;
  /**
   * Queued bytes written in one turn, over all connections, so that calls are answered in between:
   * some 2 ms of copying and system calls. What one connection hands to its socket at one time may
   * come on top. A smaller share makes a list of a megabyte wait for many busy turns of the others.
   */
  readonly turnBytesMax: number;
  /** A stream with this much queued asks its sender to wait; half of it is low enough to go on. */
  readonly streamHighBytes: number;
  /**
   * Replaces `outputHighBytes` and `streamHighBytes` for a feed, see `StreamCall.isFeed`. Source: with
   * half of it, a watch that was behind did not gain on 1,000 writers of 10 kB values.
   */
  readonly feedHighBytes: number;
  /** Body of one HTTP/2 request that is not gRPC. */
  readonly requestBodyBytesMax: number;
}

/** The longest reply. Source: etcd's maxSendBytes. */
export const REPLY_BYTES_MAX = 2 ** 31 - 1;

/**
 * A connection is closed at this multiple of `queuedReplyHardBytesMax`, even if its client reads.
 * Own figure.
 */
export const QUEUE_CEILING_FACTOR = 4;

/** Above this share of `heldReceiveBytesMax`, messages reserve no memory ahead: calls would fail. */
export const RESERVING_SHARE = 1 / 16;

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
  uploadSignMs: 1_000,
  lightChunkBytes: 4 * KIB,
  readTurnMs: 10,
  readTurnBytesMin: 512 * KIB,
  readShareMs: 1,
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
  queuedReplySoftBytesMax: 256 * MIB,
  queuedReplyHardBytesMax: 1024 * MIB,
  stuckReaderMs: 10_000,
  sharedQueueBytes: 256 * MIB,
  portionBytesMin: 64 * KIB,
  ownQueueBytes: 256 * KIB,
  rapidResetMs: 10,
  resetBurst: 20_000,
  resetsPerSecond: 2_000,
  settingsBurst: 100,
  settingsPerSecond: 10,
  idleFrameBurst: 10_000,
  idleFramesPerSecond: 1_000,
  tinyWindowBytes: 32,
  unreadReplyBytesMax: 4 * MIB,
  pingStrikesMax: 2,
  idlePingIntervalMs: 2 * 60 * 60 * 1000,
  heldPingsMs: 60_000,
  measuringPingIntervalMs: 250,
  handshakeTimeoutMs: 20_000,
  settingsAckTimeoutMs: 30_000,
  lingerMs: 1_000,
  drainPingTimeoutMs: 1_000,
  drainBehindRepliesMs: 5_000,
  deadlineSlotMs: 10,
  copyReplyBytesMax: 8 * KIB,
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
export function firstWindowBytesOf({ streamWindowBytes }: TransportLimits): number {
  return Math.min(streamWindowBytes, 64 * KIB);
}

/** How large requests take turns, see `uploads/`. Own figures. */
export const uploads = {
  /** An admitted one counts for this long at most: more than a member's time-out for a write. */
  claimMs: 10_000,
  /** If none was admitted for this long, one is, although the room is full. */
  stepMs: 100,
  /** One of which nothing has come for so many steps stops counting. */
  silentStepsMax: 10,
  /** The share of the room that may be arriving on one connection. */
  connectionShare: 1 / 4,
  /** A connection on which all have been silent for so many steps gets that share anew. */
  blockedSteps: 2,
  /** Windows narrow only while the first windows of all that wait exceed this share of the room. */
  longLinesShare: 1 / 4,
  /** They narrow on the connections where at least so many wait. */
  longLineUploads: 8,
  /** The first window behind a long line. Source: `heldReceiveBytesMax` over `openStreamsMax`. */
  narrowWindowBytes: 4 * KIB,
  /** A head start is denied for this long after a wait, and may pass on after this long unused. */
  calmMs: 10_000,
} as const;

/** How the window follows a client's distance, see `DistanceCredit`. Own figures. */
export const distance = {
  /** Shorter messages earn no credit: the small window already holds thousands of them. */
  messageBytesMin: KIB,
  /** A nearer client keeps the small window, which carries 25 MB a second or more. */
  roundTripMsMin: 20,
  /** A longer handshake counts as this long: one of the two ends was probably busy. */
  roundTripMsMax: 300,
  /**
   * The window holds what is worked off in so many round trips. It could not grow with two, since
   * a full window may carry only half its size in a round trip.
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

/** How much of a long reply is made at a time. */
export const portions = {
  /** The part of `sharedQueueBytes` that they fill, so that lists don't crowd watches. */
  queueShare: 1 / 2,
  /** One takes this share of what is free of that. Source: a member runs 16 long reads at once. */
  freeShare: 1 / 16,
  /**
   * So much of a reply in pieces takes the connection's room from its start. Otherwise all waiting
   * reads would begin at once, share the link, and miss their deadlines together.
   */
  promisedBytesMax: 8 * MIB,
  /** A stream has stalled if its window is closed and it sent less than `stalledBytes` in this time. */
  stalledMs: 100,
  /** Source: half of HTTP/2's default window. */
  stalledBytes: 32 * KIB,
} as const;

/** When a connection is crowded, so that its watches get short responses. */
export const crowding = {
  /**
   * Room below `queuedReplySoftBytesMax` that is kept free for each stream: two short responses.
   * With three quarters always kept free, 200 watches of Go's client took a fifth longer.
   */
  streamBytes: 64 * 1024,
  /** At least this share of that limit is kept free, for streams that are yet to be opened. */
  freeShareMin: 1 / 8,
  /** It is never crowded below this share, however many streams are open. */
  shareMin: 1 / 4,
} as const;
