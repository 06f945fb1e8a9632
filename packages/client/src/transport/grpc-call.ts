import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from "node:http2";
import { messageOf, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { MESSAGE_PREFIX_BYTES, MessageReader, type MessageSink, Status } from "@kvorum/grpc/wire";
import { type ClientError, canceledError, deadlineError, statusError } from "../client-error.js";
import {
  droppedError,
  errorOfHttpStatus,
  errorOfReset,
  errorOfTrailers,
  formatTimeout,
} from "./call-status.js";
import type { Http2Connection } from "./http2-connection.js";
import { listenForAbort, stopListening } from "./listen-for-abort.js";
import type { Method } from "./method.js";

/** Header names, in lower case, with their values. */
export type Metadata = Readonly<Record<string, string>>;

export interface GrpcCallOptions<Request> {
  /** The call's only request. Without one, the owner sends requests with `write`. */
  readonly request?: Request;
  readonly metadata: Metadata;
  /** On the machine's monotonic clock. */
  readonly deadlineMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Learns how the call has ended, before `onEnd` does. */
  readonly onStatus: (error: ClientError | undefined) => void;
}

/** The longest messages that a call may send and receive. */
export interface MessageLimits {
  readonly sendBytesMax: number;
  readonly receiveBytesMax: number;
}

/** The part of a call that its channel and its connection use. */
export interface CarriedCall {
  start(connection: Http2Connection): void;
  fail(error: ClientError): void;
}

/**
 * One gRPC call of any kind, on one HTTP/2 stream. Requests that are written before it has a
 * connection wait in it. The owner may set the callbacks until the next turn of the event loop.
 * Source: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
export class GrpcCall<Request, Response> implements CarriedCall {
  /** Takes the response's headers, before its first message. */
  onMetadata: ((headers: IncomingHttpHeaders) => void) | undefined;
  onMessage: ((response: Response) => void) | undefined;
  /** More requests may be written, after `write` has returned false. */
  onDrain: (() => void) | undefined;
  /** Is called once, and last. The error is undefined for the status OK. */
  onEnd: ((error: ClientError | undefined) => void) | undefined;

  readonly #method: Method<Request, Response>;
  readonly #options: GrpcCallOptions<Request>;
  readonly #limits: MessageLimits;
  readonly #deadlineTimer: Timer | undefined;
  readonly #onAbort = () => this.fail(canceledError(this.#options.signal?.reason));
  /** The calls that wait for a connection, while this is one of them. */
  #queue: Set<CarriedCall> | undefined;
  /** Keeps the process alive during that wait; a dial alone does not. */
  #queueTimer: Timer | undefined;
  #connection: Http2Connection | undefined;
  #stream: ClientHttp2Stream | undefined;
  /** The messages that were written before the call had a stream. */
  #unsent: Uint8Array[] | undefined;
  /** Made when a message is first split across chunks. */
  #reader: MessageReader | undefined;
  #streamError: Error | undefined;
  #hasResponse = false;
  #isHalfClosed = false;
  #isEnded = false;

  constructor(
    method: Method<Request, Response>,
    options: GrpcCallOptions<Request>,
    limits: MessageLimits,
  ) {
    this.#method = method;
    this.#options = options;
    this.#limits = limits;
    listenForAbort(options.signal, this.#onAbort);
    // Node keeps a list of timers for each delay, so fractions would make a list for each call.
    const leftMs = Math.ceil(this.#leftMs());
    if (leftMs !== Number.POSITIVE_INFINITY) {
      this.#deadlineTimer = nodeClock.after(leftMs, () => this.fail(deadlineError(undefined)));
    }
    if (options.request === undefined) return;
    this.write(options.request);
    this.halfClose();
  }

  /** Sends one of several requests. @returns false if the caller should wait for `onDrain` */
  write(request: Request): boolean {
    const chunks = this.#frame(request);
    if (chunks === undefined) return false;
    if (this.#stream !== undefined) return this.#send(this.#stream, chunks);
    if (this.#unsent === undefined) this.#unsent = chunks;
    else this.#unsent.push(...chunks);
    return false;
  }

  /** Tells the server that no more requests follow. */
  halfClose(): void {
    if (this.#isEnded || this.#isHalfClosed) return;
    this.#isHalfClosed = true;
    this.#stream?.end();
  }

  /** Applies backpressure to the server. Messages that have arrived may still be delivered. */
  pause(): void {
    if (!this.#isEnded) this.#stream?.pause();
  }

  resume(): void {
    if (this.#hasResponse) this.#stream?.resume();
  }

  cancel(): void {
    if (!this.#isEnded) this.fail(canceledError());
  }

  /** Ends the call from the client's side. `onEnd` follows in the next turn of the event loop. */
  fail(error: ClientError): void {
    if (this.#isEnded) return;
    this.#release();
    this.#reset();
    nodeClock.soon(() => this.#report(error));
  }

  /** For the channel: the call stays in `queue` until it starts or ends. */
  waitIn(queue: Set<CarriedCall>): void {
    if (this.#isEnded) return;
    this.#queue = queue.add(this);
    this.#queueTimer = nodeClock.after(Number.POSITIVE_INFINITY, () => undefined);
  }

  start(connection: Http2Connection): void {
    if (this.#isEnded) return;
    this.#leaveQueue();
    const leftMs = this.#leftMs();
    if (leftMs <= 0) {
      this.fail(deadlineError(undefined));
      return;
    }
    const headers = connection.headers(this.#method.path, this.#options.metadata);
    if (leftMs !== Number.POSITIVE_INFINITY) headers["grpc-timeout"] = formatTimeout(leftMs);
    const stream = connection.open(this, headers);
    if (stream === undefined) return;
    this.#connection = connection;
    this.#stream = stream;
    stream.on("response", (response) => this.#receiveHeaders(stream, response));
    stream.on("trailers", (trailers) => this.#receiveTrailers(stream, trailers));
    stream.on("error", (error) => {
      this.#streamError = error;
    });
    const ended = () => this.#endWithoutStatus(stream, connection);
    stream.on("end", ended).on("close", ended);
    const unsent = this.#unsent;
    this.#unsent = undefined;
    if (unsent !== undefined && this.#send(stream, unsent)) this.#drained();
    if (this.#isHalfClosed) stream.end();
  }

  #leaveQueue(): void {
    this.#queue?.delete(this);
    this.#queueTimer?.clear();
  }

  /** @returns false if `onDrain` will follow */
  #send(stream: ClientHttp2Stream, chunks: readonly Uint8Array[]): boolean {
    const wasFull = stream.writableNeedDrain;
    for (const chunk of chunks) stream.write(chunk);
    if (!stream.writableNeedDrain) return true;
    if (!wasFull) stream.once("drain", () => this.#drained());
    return false;
  }

  #drained(): void {
    if (!this.#isEnded) this.onDrain?.();
  }

  #leftMs(): number {
    const { deadlineMs } = this.#options;
    return deadlineMs === undefined ? Number.POSITIVE_INFINITY : deadlineMs - nodeClock.nowMs();
  }

  /** Encodes a request with its prefix. Fails the call if the request can't be sent. */
  #frame(request: Request): Uint8Array[] | undefined {
    if (this.#isEnded || this.#isHalfClosed) return undefined;
    let message: Uint8Array;
    try {
      message = this.#method.serialize(request);
    } catch (cause) {
      const text = `Request message serialization failure: ${messageOf(cause)}`;
      this.fail(statusError(Status.INTERNAL, text, { cause }));
      return undefined;
    }
    const { sendBytesMax } = this.#limits;
    if (message.length > sendBytesMax) {
      const text = `trying to send message larger than max (${message.length} vs. ${sendBytesMax})`;
      this.fail(statusError(Status.RESOURCE_EXHAUSTED, text));
      return undefined;
    }
    const isCopied = message.length <= COPIED_BYTES_MAX;
    const frame = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + (isCopied ? message.length : 0));
    frame[0] = UNCOMPRESSED;
    frame.writeUInt32BE(message.length, 1);
    if (!isCopied) return [frame, message];
    frame.set(message, MESSAGE_PREFIX_BYTES);
    return [frame];
  }

  #receiveHeaders(stream: ClientHttp2Stream, headers: IncomingHttpHeaders): void {
    if (this.#isEnded) return;
    this.#hasResponse = true;
    const httpStatus = Number(headers[":status"]);
    if (headers["grpc-status"] !== undefined) this.#receiveTrailers(stream, headers);
    else if (httpStatus !== constants.HTTP_STATUS_OK) this.fail(errorOfHttpStatus(httpStatus));
    else {
      // Node emits the headers a tick late, so an earlier listener could get a message before them.
      stream.on("data", (chunk: Buffer) => this.#receive(chunk));
      this.onMetadata?.(headers);
    }
  }

  #receive(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.#isEnded; ) {
      const start = at + MESSAGE_PREFIX_BYTES;
      const length = start <= chunk.length ? chunk.readUInt32BE(at + 1) : chunk.length;
      if (start + length <= chunk.length && this.#reader?.isEmpty !== false) {
        if (this.#accepts(chunk[at]!, length)) this.#deliver(chunk.subarray(start, start + length));
        at = start + length;
      } else {
        this.#reader ??= new MessageReader();
        at = this.#reader.take(chunk, at, chunk.length, GrpcCall.#SINK, this as AnyCall);
      }
    }
  }

  static readonly #SINK: MessageSink<AnyCall> = {
    onPrefix: (call, flag, length) => call.#accepts(flag, length),
    onMessage: (call, _flag, message) => call.#deliver(message),
    mayReserve: () => true,
  };

  /** Checks a message's prefix, and fails the call if the message can't be received. */
  #accepts(flag: number, length: number): boolean {
    const { receiveBytesMax } = this.#limits;
    if (flag !== UNCOMPRESSED) {
      const text = "the response is no uncompressed gRPC message: check the endpoint's address";
      this.fail(statusError(Status.INTERNAL, text));
    } else if (length > receiveBytesMax) {
      const text = `Received message larger than max (${length} vs ${receiveBytesMax})`;
      this.fail(statusError(Status.RESOURCE_EXHAUSTED, text));
    }
    return !this.#isEnded;
  }

  #deliver(message: Buffer): boolean {
    let response: Response;
    try {
      response = this.#method.deserialize(message);
    } catch (cause) {
      const text = `Response message parsing error: ${messageOf(cause)}`;
      this.fail(statusError(Status.INTERNAL, text, { cause }));
      return false;
    }
    this.onMessage?.(response);
    return !this.#isEnded;
  }

  #receiveTrailers(stream: ClientHttp2Stream, trailers: IncomingHttpHeaders): void {
    // A paused call gets its remaining messages now, since Node drops them if the connection ends.
    // They fit the receive window. Each `read` emits "data".
    while (!this.#isEnded && stream.readableLength > 0 && stream.read() !== null);
    if (this.#isEnded) return;
    let error = errorOfTrailers(trailers);
    if (stream.readableLength > 0) error ??= droppedError(this.#streamError);
    else if (this.#reader?.isEmpty === false) {
      error ??= statusError(Status.INTERNAL, "the response has ended within a message");
    }
    this.#release();
    // The server may answer before it has all requests. The stream would then stay open.
    if (stream.writableFinished) stream.resume();
    else this.#reset();
    this.#report(error);
  }

  #endWithoutStatus(stream: ClientHttp2Stream, connection: Http2Connection): void {
    if (this.#isEnded) return;
    const { rstCode = constants.NGHTTP2_NO_ERROR } = stream;
    const { goawayCode, isBroken } = connection;
    const end = { rstCode, goawayCode, isBroken, hasResponse: this.#hasResponse };
    // etcd resets a stream when its deadline passes, which may be just before the timer fires.
    const isLate = this.#leftMs() <= 0;
    this.fail(isLate ? deadlineError(undefined) : errorOfReset(end, this.#streamError));
  }

  #release(): void {
    this.#isEnded = true;
    this.#unsent = undefined;
    this.#deadlineTimer?.clear();
    stopListening(this.#options.signal, this.#onAbort);
    this.#leaveQueue();
    this.#connection?.release(this);
  }

  #reset(): void {
    const stream = this.#stream;
    if (stream === undefined || stream.destroyed) return;
    stream.close(constants.NGHTTP2_CANCEL);
    // Node keeps a closed stream that has unread or unsent data. This may run within a callback of
    // nghttp2, where destroying a stream is not safe.
    nodeClock.soon(() => stream.destroy());
  }

  #report(error: ClientError | undefined): void {
    this.#options.onStatus(error);
    this.onEnd?.(error);
  }
}

type AnyCall = GrpcCall<unknown, unknown>;

/** A longer request is written apart from its prefix, since a copy costs more than a write. */
const COPIED_BYTES_MAX = 64 * 1024;

/** The first byte of a message's prefix. The client offers no compression. */
const UNCOMPRESSED = 0;
