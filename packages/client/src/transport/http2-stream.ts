import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from "node:http2";
import { nodeClock } from "@kvorum/base/node";
import { MESSAGE_PREFIX_BYTES, MessageReader, type MessageSink, Status } from "@kvorum/grpc/wire";
import { deadlineError, statusError } from "../client-error.ts";
import { droppedError, errorOfHttpStatus, errorOfReset, statusOfTrailers } from "./call-status.ts";
import type { CallStream, StreamOwner } from "./carrier.ts";

/** What a stream needs of its connection. */
export interface StreamConnection {
  readonly goawayCode: number | undefined;
  readonly isBroken: boolean;
  /** The server has ended the call. */
  finished(call: StreamOwner): void;
  /** The client has ended the call, and resets its stream. */
  cancelled(call: StreamOwner): void;
}

/**
 * Frames one call's messages on an HTTP/2 stream.
 * Source: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
export class Http2Stream implements CallStream {
  readonly #call: StreamOwner;
  readonly #stream: ClientHttp2Stream;
  readonly #connection: StreamConnection;
  /** Made when a message is first split across chunks. */
  #reader: MessageReader | undefined;
  #streamError: Error | undefined;
  #hasResponse = false;

  constructor(call: StreamOwner, stream: ClientHttp2Stream, connection: StreamConnection) {
    this.#call = call;
    this.#stream = stream;
    this.#connection = connection;
    stream.on("response", (response) => this.#receiveHeaders(response));
    stream.on("trailers", (trailers) => this.#receiveTrailers(trailers));
    stream.on("error", (error) => {
      this.#streamError = error;
    });
    const ended = () => this.#endWithoutStatus();
    stream.on("end", ended).on("close", ended);
  }

  sendRequest(message: Uint8Array): boolean {
    const stream = this.#stream;
    const wasFull = stream.writableNeedDrain;
    const isCopied = message.length <= COPIED_BYTES_MAX;
    const frame = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + (isCopied ? message.length : 0));
    frame[0] = UNCOMPRESSED;
    frame.writeUInt32BE(message.length, 1);
    if (isCopied) frame.set(message, MESSAGE_PREFIX_BYTES);
    stream.write(frame);
    if (!isCopied) stream.write(message);
    if (!stream.writableNeedDrain) return true;
    if (!wasFull) stream.once("drain", () => this.#call.drained());
    return false;
  }

  endRequests(): void {
    this.#stream.end();
  }

  pauseResponses(): void {
    this.#stream.pause();
  }

  resumeResponses(): void {
    if (this.#hasResponse) this.#stream.resume();
  }

  reset(): void {
    const stream = this.#stream;
    this.#connection.cancelled(this.#call);
    if (stream.destroyed) return;
    stream.close(constants.NGHTTP2_CANCEL);
    // Node keeps a closed stream that has unread or unsent data. This may run within a callback of
    // nghttp2, where destroying a stream is not safe.
    nodeClock.soon(() => stream.destroy());
  }

  #receiveHeaders(headers: IncomingHttpHeaders): void {
    const call = this.#call;
    if (call.isEnded) return;
    this.#hasResponse = true;
    const httpStatus = Number(headers[":status"]);
    if (headers["grpc-status"] !== undefined) this.#receiveTrailers(headers);
    else if (httpStatus !== constants.HTTP_STATUS_OK) call.fail(errorOfHttpStatus(httpStatus));
    else {
      // Node emits the headers a tick late, so an earlier listener could get a message before them.
      this.#stream.on("data", (chunk: Buffer) => this.#receive(chunk));
      call.onMetadata?.(headers);
    }
  }

  #receive(chunk: Buffer): void {
    const call = this.#call;
    for (let at = 0; at < chunk.length && !call.isEnded;) {
      const start = at + MESSAGE_PREFIX_BYTES;
      const length = start <= chunk.length ? chunk.readUInt32BE(at + 1) : chunk.length;
      if (start + length <= chunk.length && this.#reader?.isEmpty !== false) {
        if (accepts(call, chunk[at]!, length)) call.deliver(chunk.subarray(start, start + length));
        at = start + length;
      } else {
        this.#reader ??= new MessageReader();
        at = this.#reader.take(chunk, at, chunk.length, SINK, call);
      }
    }
  }

  #receiveTrailers(trailers: IncomingHttpHeaders): void {
    const call = this.#call;
    const stream = this.#stream;
    // A paused call gets its remaining messages now, since Node drops them if the connection ends.
    // They fit the receive window. Each `read` emits "data".
    while (!call.isEnded && stream.readableLength > 0 && stream.read() !== null);
    if (call.isEnded) return;
    const { code, message } = statusOfTrailers(trailers);
    if (code === Status.OK && stream.readableLength > 0) {
      call.fail(droppedError(this.#streamError));
    } else if (code === Status.OK && this.#reader?.isEmpty === false) {
      call.fail(statusError(Status.INTERNAL, "the response has ended within a message"));
    } else {
      this.#connection.finished(call);
      // The server may respond before it has all requests. The stream would then stay open.
      if (stream.writableFinished) stream.resume();
      else this.reset();
      call.finish(code, message);
    }
  }

  #endWithoutStatus(): void {
    const call = this.#call;
    if (call.isEnded) return;
    const { rstCode = constants.NGHTTP2_NO_ERROR } = this.#stream;
    const { goawayCode, isBroken } = this.#connection;
    const end = { rstCode, goawayCode, isBroken, hasResponse: this.#hasResponse };
    // etcd resets a stream when its deadline passes, which may be just before the timer fires.
    call.fail(call.leftMs <= 0 ? deadlineError(undefined) : errorOfReset(end, this.#streamError));
  }
}

const SINK: MessageSink<StreamOwner> = {
  onPrefix: accepts,
  onMessage: (call, _flag, message) => call.deliver(message),
  mayReserve: () => true,
};

/** Checks a message's prefix, and fails the call if the message can't be received. */
function accepts(call: StreamOwner, flag: number, length: number): boolean {
  if (flag === UNCOMPRESSED) return call.accepts(length);
  const text = "the response is no uncompressed gRPC message: check the endpoint's address";
  call.fail(statusError(Status.INTERNAL, text));
  return false;
}

/** A longer request is written apart from its prefix, since a copy costs more than a write. */
const COPIED_BYTES_MAX = 64 * 1024;

/** The first byte of a message's prefix. The client offers no compression. */
const UNCOMPRESSED = 0;
