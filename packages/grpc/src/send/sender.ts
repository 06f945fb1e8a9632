import { ResponseHeaders, statusFields } from "../headers/response-headers.ts";
import {
  Flag,
  FRAME_BYTES_MIN,
  FRAME_HEADER_BYTES,
  FrameType,
  INITIAL_WINDOW_BYTES,
  WINDOW_BYTES_MAX,
} from "../http2/frame.ts";
import { writeFrameHeader } from "../http2/frame-writer.ts";
import type { Field } from "../http2/hpack/encoder.ts";
import { ErrorCode, Http2Error } from "../http2/http2-error.ts";
import { Output } from "../http2/output.ts";
import type { TransportLimits } from "../limits.ts";
import type { ServerContext, TransportCounters } from "../server-context.ts";
import { MESSAGE_PREFIX_BYTES } from "../stream/message-reader.ts";
import type { Stream, StreamSender } from "../stream/stream.ts";
import { type FrameSpace, type MessagePart, type SplicedMessage, Status } from "../types.ts";
import { SendQueue } from "./send-queue.ts";

/** A frame starts a new chunk when the current one has less free space than this. */
const FREE_BYTES_MIN = 4 * 1024;
const NO_BYTES: Uint8Array = Buffer.alloc(0);

/** What the sender tells its connection. */
export interface SenderHost {
  /** There is output; flush at the end of this turn. */
  wake(): void;
  /** END_STREAM has been written for `stream`. */
  onSent(stream: Stream): void;
  /** More than `queuedResponseHardBytesMax` is queued. */
  onOverflow(): void;
}

/**
 * The sending side of a connection. A response that fits the windows is written straight into the
 * output; anything else waits in its stream's queue. Streams that have both data and an open window
 * take turns, one frame each, until the connection's window or the output's limit is reached.
 */
export class Sender implements StreamSender {
  readonly output: Output;
  readonly headers = new ResponseHeaders();
  readonly #host: SenderHost;
  readonly #limits: TransportLimits;
  readonly #counters: TransportCounters;
  readonly #queuedInServer: ServerContext["queued"];
  readonly #stalledReaders: ServerContext["stalledReaders"];
  /** The connection's send window: DATA bytes that the client accepts on all streams together. */
  connectionWindow = INITIAL_WINDOW_BYTES;
  /** What the client grants a new stream: its SETTINGS_INITIAL_WINDOW_SIZE. */
  initialWindow = INITIAL_WINDOW_BYTES;
  /** The client's SETTINGS_MAX_FRAME_SIZE. */
  frameBytesMax = FRAME_BYTES_MIN;
  /** Bytes in the queues of all streams. */
  queuedBytes = 0;
  pumpedFrames = 0;
  /** A HEADERS or DATA frame was written since the last ping; see `Keepalive`. */
  hasSentSincePing = false;
  #ring: Stream[] = [];
  /** The reused result of `openFrame`. */
  readonly #space = { bytes: NO_BYTES, start: 0, end: 0 };
  /** Streams that wait only for space in the output; they have nothing queued. */
  #waiting: Stream[] = [];

  constructor(host: SenderHost, { pool, limits, counters, queued, stalledReaders }: ServerContext) {
    this.#host = host;
    this.#limits = limits;
    this.#counters = counters;
    this.#queuedInServer = queued;
    this.#stalledReaders = stalledReaders;
    this.output = new Output(pool);
  }

  /** Is there something that could be sent now? */
  get canProgress(): boolean {
    return this.#ring.length > 0 ? this.connectionWindow > 0 : this.#waiting.length > 0;
  }

  /** Whether the output is so full that streams of many messages must yield until the next turn. */
  get #mustYield(): boolean {
    return this.output.pendingBytes >= this.#limits.outputHighBytes >> 1;
  }

  sendCopy(stream: Stream, source: Uint8Array, length: number): void {
    if (stream.closed) return;
    if (stream.plainBody === undefined) this.#counters.sentBytes += length;
    if (this.#fitsNow(stream, length + MESSAGE_PREFIX_BYTES)) {
      this.#beginMessage(stream, length);
      this.output.appendCopy(source, 0, length);
    } else {
      this.#enqueue(stream, [Buffer.from(source.subarray(0, length))], length);
    }
  }

  sendSpliced(stream: Stream, message: SplicedMessage): void {
    if (stream.closed) return;
    const { head, headBytes, body, bodyStart, bodyEnd, tail } = message;
    const length = headBytes + bodyEnd - bodyStart + tail.length;
    if (!this.#fitsNow(stream, length + MESSAGE_PREFIX_BYTES)) {
      this.sendParts(stream, [
        Buffer.concat([head.subarray(0, headBytes), body.subarray(bodyStart, bodyEnd), tail]),
      ]);
      return;
    }
    if (stream.plainBody === undefined) this.#counters.sentBytes += length;
    this.#beginMessage(stream, length);
    const { output } = this;
    output.appendCopy(head, 0, headBytes);
    output.appendCopy(body, bodyStart, bodyEnd);
    output.appendCopy(tail, 0, tail.length);
  }

  send(stream: Stream, message: Uint8Array): void {
    if (message.length <= this.#limits.copyResponseBytesMax) {
      this.sendCopy(stream, message, message.length);
    } else {
      this.sendParts(stream, [message]);
    }
  }

  sendParts(stream: Stream, parts: readonly MessagePart[]): void {
    if (stream.closed) return;
    let length = 0;
    for (const part of parts) length += part.length;
    if (stream.plainBody === undefined) this.#counters.sentBytes += length;
    const isSmall = length <= this.#limits.copyResponseBytesMax;
    if (isSmall && this.#fitsNow(stream, length + MESSAGE_PREFIX_BYTES)) {
      this.#beginMessage(stream, length);
      for (const part of parts) this.output.appendPart(part);
    } else {
      this.#enqueue(stream, parts, length);
    }
  }

  beginPieces(stream: Stream, length: number): void {
    this.#counters.sentBytes += length;
    this.sendPieces(stream, [prefixOf(length)]);
  }

  sendPieces(stream: Stream, parts: readonly MessagePart[]): void {
    if (!stream.closed) this.#enqueueRaw(stream, parts);
  }

  /** Queues a copy of consecutive messages that already have their prefixes. */
  sendFramed(stream: Stream, source: Uint8Array, length: number): void {
    if (stream.closed) return;
    this.#counters.sentBytes += length;
    this.#enqueueRaw(stream, [Buffer.from(source.subarray(0, length))]);
  }

  /**
   * Reserves space for messages directly in the output, after a frame header that `closeFrame`
   * writes. Returns undefined if they could not be sent at once.
   */
  openFrame(stream: Stream, bytesMin: number): FrameSpace | undefined {
    if (stream.closed || !this.#fitsNow(stream, bytesMin)) return undefined;
    this.#writeHead(stream);
    const { output } = this;
    const left = output.bytes.length - output.offset - FRAME_HEADER_BYTES;
    const fitsInChunk = left >= bytesMin && left >= FREE_BYTES_MIN;
    const frameMax = Math.min(this.frameBytesMax, this.connectionWindow, stream.sendWindow);
    const spaceBytes = Math.min(frameMax, fitsInChunk ? left : Math.max(bytesMin, FRAME_BYTES_MIN));
    output.reserve(FRAME_HEADER_BYTES + spaceBytes);
    this.#space.bytes = output.bytes;
    this.#space.start = output.offset + FRAME_HEADER_BYTES;
    this.#space.end = this.#space.start + spaceBytes;
    return this.#space;
  }

  /**
   * Sends what was written into the space from `openFrame`. Once the output is partly full, the
   * stream gets backpressure before it has to queue anything. This keeps turns short, so that other
   * calls are served in between, and keeps the output in the CPU cache.
   */
  closeFrame(stream: Stream, length: number): void {
    writeFrameHeader(this.output, length, FrameType.DATA, Flag.NONE, stream.id);
    this.output.offset += length;
    this.#counters.sentBytes += length;
    stream.sendWindow -= length;
    this.connectionWindow -= length;
    if (this.#mustYield && !stream.wantsDrain && !this.#feedsOn(stream)) {
      stream.wantsDrain = true;
      this.#waiting.push(stream);
    }
    this.#host.wake();
  }

  /** The head of a plain HTTP/2 response, or of a gRPC response with metadata. */
  begin(stream: Stream, fields: readonly Field[]): void {
    if (stream.closed || stream.headSent) return;
    stream.headSent = true;
    this.headers.writeFields(this.output, stream.id, fields);
    this.#host.wake();
  }

  /** The status is decided; it follows what is queued. */
  finish(stream: Stream): void {
    if (stream.closed || stream.queuedBytes > 0) return;
    this.#writeEnd(stream);
  }

  dropQueue(stream: Stream): void {
    if (stream.queue === undefined) return;
    this.#countQueued(-stream.queue.bytes);
    stream.queue.clear();
  }

  /**
   * Appends frames of the streams that can go on to the output, fairly, up to the bounds.
   * @returns bytes appended
   */
  pump(): number {
    const before = this.output.pendingBytes;
    let ring = this.#ring;
    const { feedHighBytes, outputHighBytes } = this.#limits;
    const highBytes = ring.some(isFeed) ? feedHighBytes : outputHighBytes;
    while (ring.length > 0) {
      // One round: every stream in the ring sends a frame; those that can go on stay in it.
      this.#ring = [];
      for (let i = 0; i < ring.length; i++) {
        if (this.output.pendingBytes >= highBytes || this.connectionWindow <= 0) {
          this.#ring = ring.slice(i).concat(this.#ring);
          return this.output.pendingBytes - before;
        }
        this.#pumpOne(ring[i]!);
      }
      ring = this.#ring;
    }
    return this.output.pendingBytes - before;
  }

  /** @throws Http2Error FLOW_CONTROL_ERROR when the window overflows */
  growConnectionWindow(bytes: number): void {
    if (this.connectionWindow + bytes > WINDOW_BYTES_MAX) throw windowOverflow();
    this.connectionWindow += bytes;
    if (this.#ring.length > 0) this.#host.wake();
  }

  /** @returns false when the stream's window overflows */
  growStreamWindow(stream: Stream, bytes: number): boolean {
    if (stream.sendWindow + bytes > WINDOW_BYTES_MAX) return false;
    stream.sendWindow += bytes;
    this.#joinRing(stream);
    return true;
  }

  /** Applies a new SETTINGS_INITIAL_WINDOW_SIZE; windows may become negative (RFC 9113 6.9.2). */
  setInitialWindow(bytes: number, streams: Iterable<Stream>): void {
    const change = bytes - this.initialWindow;
    this.initialWindow = bytes;
    for (const stream of streams) {
      if (!this.growStreamWindow(stream, change)) throw windowOverflow();
    }
  }

  /** Whether `bytes` of DATA can go out now in one frame, without overtaking queued data. */
  #fitsNow(stream: Stream, bytes: number): boolean {
    return bytes <= this.frameBytesMax && this.#windowsHold(stream, bytes);
  }

  /** The same for DATA of several frames. */
  #windowsHold(stream: Stream, bytes: number): boolean {
    return (
      this.#ring.length === 0 &&
      bytes <= this.connectionWindow &&
      bytes <= stream.sendWindow &&
      stream.queuedBytes === 0 &&
      this.output.pendingBytes < this.#limits.outputHighBytes
    );
  }

  /** Writes the headers and prefix of a message; the caller appends its `length` bytes at once. */
  #beginMessage(stream: Stream, length: number): void {
    const { output } = this;
    const isPlain = stream.plainBody !== undefined;
    const bytes = isPlain ? length : length + MESSAGE_PREFIX_BYTES;
    this.#writeHead(stream);
    writeFrameHeader(output, bytes, FrameType.DATA, Flag.NONE, stream.id);
    if (!isPlain) writePrefix(output, length);
    stream.sendWindow -= bytes;
    this.connectionWindow -= bytes;
    this.#host.wake();
  }

  #enqueue(stream: Stream, parts: readonly MessagePart[], length: number): void {
    if (stream.plainBody !== undefined) this.#enqueueRaw(stream, parts);
    else this.#enqueueRaw(stream, [prefixOf(length), ...parts]);
  }

  /** Whether it is a feed, and all that is queued could leave with the next flush. */
  #feedsOn(stream: Stream): boolean {
    const { queuedBytes, output } = this;
    return (
      stream.isFeed &&
      stream.queuedBytes <= stream.sendWindow &&
      queuedBytes <= this.connectionWindow &&
      queuedBytes + output.pendingBytes < this.#limits.feedHighBytes
    );
  }

  #enqueueRaw(stream: Stream, parts: readonly MessagePart[]): void {
    stream.queue ??= new SendQueue();
    const { queue } = stream;
    const before = queue.bytes;
    for (const part of parts) queue.push(part);
    this.#countQueued(queue.bytes - before);
    this.#stalledReaders.check();
    const isHigh = queue.bytes > this.#limits.streamHighBytes;
    if (isHigh && !this.#feedsOn(stream)) stream.wantsDrain = true;
    this.#joinRing(stream);
    if (this.queuedBytes > this.#limits.queuedResponseHardBytesMax) this.#host.onOverflow();
  }

  #countQueued(bytes: number): void {
    this.queuedBytes += bytes;
    this.#queuedInServer.bytes += bytes;
  }

  #joinRing(stream: Stream): void {
    if (stream.inRing || stream.sendWindow <= 0 || stream.queuedBytes === 0) return;
    stream.inRing = true;
    this.#ring.push(stream);
    this.#host.wake();
  }

  #pumpOne(stream: Stream): void {
    stream.inRing = false;
    const { queue } = stream;
    if (stream.closed || queue === undefined || queue.bytes === 0) return;
    const count = Math.min(
      queue.bytes,
      stream.sendWindow,
      this.connectionWindow,
      this.frameBytesMax,
    );
    if (count <= 0) return;
    this.#writeHead(stream);
    writeFrameHeader(this.output, count, FrameType.DATA, Flag.NONE, stream.id);
    queue.moveTo(this.output, count, this.#limits.copyResponseBytesMax);
    this.#countQueued(-count);
    stream.pumpedFrames++;
    this.pumpedFrames++;
    stream.sendWindow -= count;
    this.connectionWindow -= count;
    if (queue.bytes === 0 && stream.ended) {
      this.#writeEnd(stream);
      return;
    }
    this.#joinRing(stream);
    this.#tellDrained(stream);
  }

  /** Resumes the streams that wait for the output, in order, until it is full again. */
  resumeWaiting(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    for (let i = 0; i < waiting.length; i++) {
      if (this.#mustYield) {
        this.#waiting = waiting.slice(i).concat(this.#waiting);
        return;
      }
      this.#tellDrained(waiting[i]!);
    }
  }

  #tellDrained(stream: Stream): void {
    if (!stream.wantsDrain || stream.queuedBytes > this.#limits.streamHighBytes >> 1) return;
    stream.wantsDrain = false;
    if (!stream.ended && !stream.closed) stream.onDrain?.();
  }

  #writeHead(stream: Stream): void {
    this.hasSentSincePing = true;
    if (stream.headSent) return;
    stream.headSent = true;
    this.headers.writeHead(this.output, stream.id);
  }

  #writeEnd(stream: Stream): void {
    this.hasSentSincePing = true;
    writeEnd(this.output, this.headers, stream);
    this.#host.wake();
    this.#host.onSent(stream);
  }
}

function isFeed(stream: Stream): boolean {
  return stream.isFeed;
}

function windowOverflow(): Http2Error {
  return new Http2Error(ErrorCode.FLOW_CONTROL_ERROR, "flow-control window overflow");
}

/** Appends what gRPC puts before a message: a zero for "not compressed", then its length. */
function writePrefix(output: Output, length: number): void {
  output.reserve(MESSAGE_PREFIX_BYTES);
  const { bytes, offset } = output;
  bytes[offset] = 0;
  bytes[offset + 1] = length >>> 24;
  bytes[offset + 2] = length >>> 16;
  bytes[offset + 3] = length >>> 8;
  bytes[offset + 4] = length;
  output.offset = offset + MESSAGE_PREFIX_BYTES;
}

/** The same prefix in its own buffer, for a queued message. */
function prefixOf(length: number): Buffer {
  const prefix = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES);
  prefix[0] = 0;
  prefix.writeUInt32BE(length, 1);
  return prefix;
}

/** Writes a stream's last frame: the trailers of a call, or the end of a plain response. */
function writeEnd(output: Output, headers: ResponseHeaders, stream: Stream): void {
  if (stream.plainBody !== undefined) {
    if (stream.headSent) writeFrameHeader(output, 0, FrameType.DATA, Flag.END_STREAM, stream.id);
    else headers.writeTrailers(output, stream.id, [[":status", "500"]]);
  } else if (stream.headSent && stream.statusCode === Status.OK) {
    headers.writeTrailersOk(output, stream.id);
  } else {
    const refusal = stream.headSent ? undefined : stream.head.refusal;
    const fields = statusFields({
      code: stream.statusCode,
      message: stream.statusMessage,
      httpStatus: stream.headSent ? undefined : (refusal?.httpStatus ?? 200),
    });
    headers.writeTrailers(output, stream.id, fields.concat(refusal?.fields ?? []));
  }
}
