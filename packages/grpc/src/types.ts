import type { Socket } from "node:net";

/**
 * The gRPC server's public interface. Rules for the hot path: no promise or closure per request; a
 * call is one object whose callback properties the handler may set; a response is bytes.
 */

/** gRPC status codes, https://grpc.github.io/grpc/core/md_doc_statuscodes.html */
export const Status = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;

export type StatusCode = (typeof Status)[keyof typeof Status];

/**
 * Request metadata, decoded once a header block and shared by calls with the same one. A value is
 * one character a byte: bytes above 0x7f are not decoded from UTF-8.
 */
export interface Metadata {
  /** The first value of `name` (lower case), or undefined. A "-bin" value is still base64. */
  get(name: string): string | undefined;
  /** Every value of `name` in order. */
  getAll(name: string): readonly string[];
}

/** The client's end of a connection. One object per connection; the host may use `state`. */
export interface Peer {
  readonly socket: Socket;
  /** "address:port" for logs. */
  readonly address: string;
  /** Absent where responses share no queue. */
  readonly sendBuffer?: SendBufferState;
  /**
   * Pings the client, and closes the connection if it stays silent. Resolves at the response or at
   * the connection's end. Absent where the protocol has no ping.
   */
  probe?(): Promise<void>;
  state: unknown;
}

/**
 * A connection's send budget. Lets a handler defer a long response while much is already queued.
 */
export interface SendBufferState {
  /** More than `queuedResponseSoftBytesMax` is queued or reserved by chunked responses. */
  readonly isShort: boolean;
  /** Like `isShort`, but ignores reservations. If absent, use `isShort`. */
  readonly isFull?: boolean;
  /** The connection or the server is congested: send smaller chunks where possible. */
  readonly isCongested?: boolean;
  /** The server has so much queued that a list gains nothing by being read ahead. */
  readonly isBacklogged?: boolean;
  /** Call while `isShort`. Calls back once, when budget is free again or the connection ends. */
  whenFree(callback: () => void): void;
}

/** What unary and streaming calls share. */
interface Call {
  /** "/package.Service/Method" */
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: Peer;
  /**
   * How much of a long response to make now. It shrinks while the responses of all connections take
   * much memory. Absent where responses share no queue.
   */
  readonly allowanceBytes?: number;
  /**
   * Memory for responses is short: ask `admitsLarge` before making a large part that can't be cut.
   */
  readonly defersLarge?: boolean;
  /** True: queue that part at once. False: ask again after `onDrain`. */
  admitsLarge?(bytes: number): boolean;
  /** Milliseconds on the server clock's `nowMs` at which the client gives up, or Infinity. */
  readonly deadlineMs: number;
  /**
   * The client reset the stream, the connection went away, the deadline passed, or the transport
   * failed the call: its client sent a bad message, or reads too slowly.
   */
  readonly cancelled: boolean;
  /**
   * Called once when `cancelled` becomes true, which never happens after the handler has ended the call.
   * A host that fails a call from outside, as at a stop, calls it too.
   */
  onCancel: (() => void) | undefined;
  /** Free for interceptors and handlers, for example a start time. */
  startMs: number;
  state: unknown;
  /** Ends the call with a status other than OK. A no-op on an ended or cancelled call. */
  fail(code: StatusCode, message: string): void;
}

/**
 * A long message part that is encoded while it is sent, directly into the output, a few kilobytes
 * at a time. It is never in memory as a whole.
 */
export interface MessageSource {
  /** Bytes of the whole part. */
  readonly length: number;
  /**
   * Writes the next `count` bytes to `into` at `at`. The counts of all calls add up to `length`.
   */
  copyNext(into: Uint8Array, at: number, count: number): void;
}

/** A part of a message, which must not change any more. */
export type MessagePart = Uint8Array | MessageSource;

/** A message in pieces: `head[0, headBytes)`, then `body[bodyStart, bodyEnd)`, then `tail`. */
export interface SplicedMessage {
  readonly head: Uint8Array;
  readonly headBytes: number;
  readonly body: Uint8Array;
  readonly bodyStart: number;
  readonly bodyEnd: number;
  readonly tail: Uint8Array;
}

export interface UnaryCall extends Call {
  /** Ends the call with OK and `message`; ownership of the bytes passes to the transport. */
  respond(message: Uint8Array): void;
  /** Same, for a message in several parts; none may change afterwards. */
  respondParts(parts: readonly MessagePart[]): void;
  /** Same, for `scratch[0, length)`, which is copied before the call returns. The fast path. */
  respondCopy(scratch: Uint8Array, length: number): void;
  /** Same, for a message in three parts, which are copied before the call returns. */
  respondSpliced(message: SplicedMessage): void;
  /**
   * Call before building a response: fails the call if this length can't be sent. If the method is
   * absent, any length can.
   * @returns whether the call was failed
   */
  refusesResponse?(length: number): boolean;
  /** Begins a response that is produced as the client reads. Absent if the call needs it whole. */
  respondInPieces?(length: number): ResponsePieces;
  /** Responses up to this length should not be chunked. If absent, there is no such preference. */
  readonly wholeResponseBytesMax?: number;
  /** Declares the memory that the response holds beside its queued bytes, until it is sent. */
  hold?(bytes: number): void;
  /**
   * Takes the request out of the budget for large requests, because the call waits for something
   * that only its client is to blame for. The handler must then bound such requests itself.
   */
  leaveUploads?(): void;
}

/** A chunked response in flight. The call's `fail` ends it mid-message. */
export interface ResponsePieces extends Pick<StreamCall, "cancelled" | "onCancel" | "onDrain"> {
  /** The next bytes of the message. @returns false asks the sender to wait for `onDrain` */
  writePieces(parts: readonly MessagePart[]): boolean;
  /** Ends the call with OK, once all of the length is written. */
  end(): void;
}

/** `bytes[start, end)`, to be written into; valid until `closeFrame`. */
export interface FrameSpace {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export interface StreamCall extends Call {
  /** Set by the handler at once: called for each request message, in order. */
  onMessage: ((message: Buffer) => void) | undefined;
  /** The client will send no more. */
  onHalfClose: (() => void) | undefined;
  /**
   * The handler sets this when others produce its messages, as with a watch's events. Backpressure
   * would make such a stream fall behind, so it may send more per turn, up to the client's window.
   */
  isFeed?: boolean;
  /**
   * Sends response metadata. Call it at most once, before the first message. `name` is lower case,
   * and `value` is short and printable ASCII. After the call's end it sends nothing.
   */
  sendMetadata(name: string, value: string): void;
  /**
   * Sends one message. False asks the sender to wait for `onDrain`: the flow-control window or the
   * socket is full. The message is queued all the same; a sender that ignores this and goes on past
   * `streamQueueBytesMax` has its call failed with RESOURCE_EXHAUSTED, and `onCancel` called. The
   * bytes must not change afterwards, but several calls may share them. After the call's end it sends
   * nothing: false.
   */
  write(message: Uint8Array): boolean;
  /** Same, for a message in several parts. */
  writeParts(parts: readonly MessagePart[]): boolean;
  /** See `UnaryCall.refusesResponse`. */
  refusesResponse(length: number): boolean;
  /** Begins a message that is produced as the client reads. No other may be sent until it ends. */
  beginPieces(length: number): void;
  /** Sends its next bytes, like `write`. The call's `fail` ends it mid-message. */
  writePieces(parts: readonly MessagePart[]): boolean;
  /**
   * Many messages at once: `scratch[0, length)` holds them back to back, each behind gRPC's prefix (a
   * zero byte, then its length in four bytes, big-endian). Copied before the call returns.
   */
  writeFramed(scratch: Uint8Array, length: number, messages: number): boolean;
  /**
   * The zero-copy path: reserves at least `bytesMin` bytes in the output for whole messages, each
   * with its prefix. Fill the space from its start, and call `closeFrame` before any other
   * transport call. Returns undefined if the data can't be sent now; `writeFramed` would queue it.
   */
  openFrame(bytesMin: number): FrameSpace | undefined;
  /** Sends the first `length` bytes of what `openFrame` gave, which hold `messages`; as `write`. */
  closeFrame(length: number, messages: number): boolean;
  /** Bytes queued and not yet handed to the socket. */
  readonly queuedBytes: number;
  onDrain: (() => void) | undefined;
  /**
   * Stops and restarts the delivery of request messages (and, by flow control, the client).
   * `resume` delivers what came meanwhile before it returns.
   */
  pause(): void;
  resume(): void;
  /** Ends the call with OK after what is queued. */
  end(): void;
}

/**
 * One method. The request message is a view of the receive buffer: it stays valid as long as it is
 * referenced, but pins up to 64 KiB, so long-lived parts must be copied.
 */
export type Method =
  | {
      readonly kind: "unary";
      readonly handle: (call: UnaryCall, message: Buffer) => void;
      readonly observer?: CallObserver;
      /** See `queuedResponseSoftBytesMax`. */
      readonly isRefusedLast?: boolean;
    }
  | {
      readonly kind: "stream";
      readonly open: (call: StreamCall) => void;
      readonly observer?: CallObserver;
      readonly isRefusedLast?: boolean;
    };

/** Observes a method's calls, for metrics and logs. One object per method, not per call. */
export interface CallObserver {
  /**
   * The status of a call is decided; called once for each call whose handler was called.
   * @param message the status message; empty for OK, and if the client has gone
   */
  ended(call: UnaryCall | StreamCall, code: StatusCode, message: string): void;
  /** A unary call was cancelled, or its deadline passed, before its handler was called. */
  dropped?(code: StatusCode): void;
  /** A stream's handler is given a message of the client. */
  received(call: StreamCall, message: Buffer): void;
  /** A stream's handler sent this many messages. */
  sent(count: number): void;
  /** A unary or streaming call sent this many bytes of its messages. */
  sentBytes?(call: UnaryCall | StreamCall, bytes: number): void;
}

/** Full method path -> method. A path that is absent gets UNIMPLEMENTED. */
export type MethodTable = ReadonlyMap<string, Method>;

/** Counters of the transport, read by the metrics endpoint. Bytes are those of gRPC messages. */
export interface TransportStat {
  readonly connections: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}
