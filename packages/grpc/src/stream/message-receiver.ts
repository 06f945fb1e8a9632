import { gunzipSync } from "node:zlib";
import { Fifo, type GatheredBytes, messageOf } from "@kvorum/base";
import type { ConnectionWindow } from "../flow-control/connection-window.ts";
import type { StreamWindows } from "../flow-control/stream-windows.ts";
import { createExchange, type Http2Handler } from "../http2-exchange.ts";
import { PREALLOCATE_FRACTION, requests } from "../limits.ts";
import type { Sender } from "../send/sender.ts";
import type { ServerContext } from "../server-context.ts";
import { Status } from "../types.ts";
import { MESSAGE_PREFIX_BYTES, MessageReader, type MessageSink } from "./message-reader.ts";
import { type AddressUse, REQUEST_BUDGET_TEXT } from "./request-budget.ts";
import type { Stream } from "./stream.ts";

const WAITING_MESSAGE_BYTES = requests.heapWeight * requests.messageBytes;

export interface MessageHost {
  /** Schedules a flush of the output. */
  readonly wake: () => void;
  readonly addressUse: AddressUse;
  readonly window: ConnectionWindow;
  readonly streamWindows: StreamWindows;
  /** Serves the connection's requests that are not gRPC. */
  readonly onHttp2Request: Http2Handler | undefined;
}

/** Turns the bodies of one connection's requests into messages for their handlers. */
export class MessageReceiver implements MessageSink<Stream> {
  readonly #context: ServerContext;
  readonly #sender: Sender;
  readonly #wake: () => void;
  readonly #addressUse: AddressUse;
  readonly #window: ConnectionWindow;
  readonly #streamWindows: StreamWindows;
  readonly #onHttp2Request: Http2Handler | undefined;
  /** The time at which the current bytes are being read; they may have arrived earlier. */
  nowMs = 0;
  /** Bytes of unfinished and undelivered messages on the connection. */
  #heldBytes = 0;
  /** What the connection's streams have of the `RequestBudget`. */
  #chargedBytes = 0;

  constructor(context: ServerContext, sender: Sender, host: MessageHost) {
    this.#context = context;
    this.#sender = sender;
    this.#wake = host.wake;
    this.#addressUse = host.addressUse;
    this.#window = host.window;
    this.#streamWindows = host.streamWindows;
    this.#onHttp2Request = host.onHttp2Request;
  }

  /** Whether a handler for non-gRPC requests is set. */
  get servesPlain(): boolean {
    return this.#onHttp2Request !== undefined;
  }

  /** Counts a new stream. @returns false if there is no memory for it, and it is refused */
  admit(stream: Stream): boolean {
    const { plainStreamBytes, streamBytes, heapWeight } = requests;
    const ownBytes = stream.plainBody === undefined ? streamBytes : plainStreamBytes;
    return this.#charge(stream, heapWeight * (ownBytes + stream.head.heapBytes));
  }

  /** Sends "100 Continue" to a plain request that waits for it (RFC 9110, 10.1.1). */
  inviteBody(stream: Stream): void {
    if (stream.metadata.get("expect")?.toLowerCase() !== "100-continue") return;
    this.#sender.headers.writeFields(this.#sender.output, stream.id, [[":status", "100"]]);
    this.#wake();
  }

  /** The next bytes of the body: parts of messages, whole messages, or several. */
  onBody(stream: Stream, bytes: Buffer, start: number, end: number): void {
    if (stream.plainBody !== undefined) {
      this.#onPlainBody(stream, stream.plainBody, bytes.subarray(start, end));
      return;
    }
    let offset = start;
    while (offset < end) {
      if (stream.reader === undefined && end - offset >= MESSAGE_PREFIX_BYTES) {
        const flag = bytes[offset]!;
        const length = bytes.readUInt32BE(offset + 1);
        const bodyStart = offset + MESSAGE_PREFIX_BYTES;
        if (bodyStart + length <= end) {
          if (!this.onPrefix(stream, flag, length)) return;
          offset = bodyStart + length;
          if (!this.onMessage(stream, flag, bytes.subarray(bodyStart, offset))) return;
          continue;
        }
      }
      offset = this.#takePart(stream, bytes, offset, end);
      if (offset < 0) return;
    }
  }

  /** More of the body will follow: a unary request that waits for its end counts as held. */
  onMore(stream: Stream): void {
    const { request } = stream;
    if (request !== undefined && stream.heldBytes === 0) this.#hold(stream, request.length);
    if (!stream.paused && !stream.closed) this.#streamWindows.giveBack(stream);
  }

  /** The client has sent its last byte. */
  onEnd(stream: Stream): void {
    stream.remoteDone = true;
    this.#streamWindows.onEnd(stream);
    if (stream.ended) return;
    const { method } = stream.head;
    if (method === undefined) {
      this.#openExchange(stream);
    } else if (stream.reader !== undefined) {
      stream.abort(Status.INTERNAL, "unexpected EOF");
    } else if (method.kind === "unary") {
      const { request } = stream;
      if (request === undefined) stream.abort(Status.INTERNAL, NO_REQUEST_MESSAGE);
      else if (stream.deadlineMs <= this.nowMs) stream.expire();
      // The handler may keep the request until the call ends. `onMore` may have counted it.
      else if (this.#charge(stream, request.length - stream.heldBytes)) {
        stream.begun = true;
        // The request is a view that keeps its whole read buffer alive; the call may wait hours.
        stream.request = undefined;
        method.handle(stream, request);
      }
    } else if (stream.inbox === undefined && !stream.paused) {
      tellHalfClose(stream);
    }
  }

  onPrefix(stream: Stream, flag: number, length: number): boolean {
    const { maxReceiveMessageBytes } = this.#context;
    if (flag > 1) {
      stream.abort(Status.INTERNAL, `grpc: received unexpected payload format ${flag}`);
    } else if (length > maxReceiveMessageBytes) {
      stream.abort(
        Status.RESOURCE_EXHAUSTED,
        `grpc: received message larger than max (${length} vs. ${maxReceiveMessageBytes})`,
      );
    } else if (flag === 1 && stream.head.encoding === "identity") {
      stream.abort(Status.INTERNAL, "grpc: compressed flag set with identity or empty encoding");
    } else if (stream.request !== undefined) {
      stream.abort(Status.INTERNAL, SECOND_REQUEST_MESSAGE);
    } else {
      this.#streamWindows.onMessage(stream, length);
    }
    this.#window.onMessage(length);
    return !stream.ended;
  }

  onMessage(stream: Stream, flag: number, received: Buffer): boolean {
    const message = flag === 1 ? this.#inflate(stream, received) : received;
    if (message === undefined) return false;
    this.#context.counters.receivedBytes += message.length;
    if (stream.head.method!.kind === "unary") {
      stream.request = message;
    } else if (stream.paused || stream.inbox !== undefined) {
      stream.inbox ??= new Fifo();
      stream.inbox.push(message);
      if (this.#hold(stream, message.length)) this.#charge(stream, WAITING_MESSAGE_BYTES);
    } else {
      deliver(stream, message);
    }
    return !stream.ended;
  }

  /** Admitted uploads may reserve more than other messages, since their total is bounded. */
  mayReserve({ upload, isWindowOpen }: Stream): boolean {
    const { heldReceiveBytesMax, streamWindowBytes } = this.#context.limits;
    if (this.#heldBytes >= heldReceiveBytesMax * PREALLOCATE_FRACTION) return false;
    return upload === undefined ? this.#heldBytes < streamWindowBytes : isWindowOpen;
  }

  /** Delivers what came during a pause, then opens the window again. */
  onResumed(stream: Stream): void {
    const { inbox } = stream;
    // A handler that pauses and resumes within `onMessage` is in the loop below already.
    if (stream.delivering) return;
    stream.delivering = true;
    for (let message = inbox?.shift(); message !== undefined; message = inbox?.shift()) {
      this.#hold(stream, -message.length);
      this.#charge(stream, -WAITING_MESSAGE_BYTES);
      deliver(stream, message);
      if (stream.paused || stream.ended) break;
    }
    stream.delivering = false;
    if (stream.paused || stream.closed || stream.ended) return;
    stream.inbox = undefined;
    if (!stream.remoteDone) this.#streamWindows.giveBack(stream);
    else tellHalfClose(stream);
  }

  /** Releases the memory that a closed stream held. */
  onClosed(stream: Stream): void {
    this.#heldBytes -= stream.heldBytes;
    stream.heldBytes = 0;
    this.#chargedBytes -= stream.chargedBytes;
    this.#context.requestBudget.add(this.#addressUse, -stream.chargedBytes);
    stream.chargedBytes = 0;
    stream.reader = undefined;
    stream.inbox = undefined;
    stream.request = undefined;
    this.#streamWindows.onClosed(stream);
  }

  #takePart(stream: Stream, bytes: Buffer, start: number, end: number): number {
    stream.reader ??= new MessageReader();
    const { reader } = stream;
    const before = reader.heldBytes;
    const offset = reader.take(bytes, start, end, this, stream);
    if (stream.closed) return -1;
    if (!this.#hold(stream, reader.heldBytes - before)) return -1;
    if (reader.isEmpty) stream.reader = undefined;
    return offset;
  }

  /** @returns false if the connection now holds too many bytes and the call is over */
  #hold(stream: Stream, bytes: number): boolean {
    if (stream.closed) return false;
    stream.heldBytes += bytes;
    this.#heldBytes += bytes;
    if (!this.#charge(stream, bytes)) return false;
    if (bytes <= 0 || this.#heldBytes <= this.#context.limits.heldReceiveBytesMax) return true;
    stream.abort(Status.RESOURCE_EXHAUSTED, "grpc: too many unfinished messages on one connection");
    return false;
  }

  /** @returns false if the call is over, for example because the server's budget is spent */
  #charge(stream: Stream, bytes: number): boolean {
    if (stream.closed) return false;
    const { requestBudget } = this.#context;
    stream.chargedBytes += bytes;
    this.#chargedBytes += bytes;
    requestBudget.add(this.#addressUse, bytes);
    if (bytes <= 0 || requestBudget.allows(this.#addressUse, this.#chargedBytes)) return true;
    this.#refuse(stream);
    return false;
  }

  #refuse(stream: Stream): void {
    if (stream.plainBody !== undefined) {
      this.#sender.begin(stream, [[":status", "429"]]);
      stream.end();
    } else if (stream.queuedBytes > 0) {
      // A status would wait behind the unread messages, and the stream would keep its memory.
      stream.breakOff();
    } else stream.abort(Status.RESOURCE_EXHAUSTED, REQUEST_BUDGET_TEXT);
  }

  #inflate(stream: Stream, message: Buffer): Buffer | undefined {
    const bytesMax = this.#context.maxReceiveMessageBytes;
    const inflated = inflateMessage(message, bytesMax);
    if (inflated.kind === "ok") return inflated.message;
    if (inflated.kind === "too-large") {
      stream.abort(
        Status.RESOURCE_EXHAUSTED,
        `grpc: received message after decompression larger than max ${bytesMax}`,
      );
    } else {
      stream.abort(
        Status.INTERNAL,
        `grpc: failed to decompress the received message: ${inflated.reason}`,
      );
    }
    return undefined;
  }

  #onPlainBody(stream: Stream, body: GatheredBytes, piece: Buffer): void {
    if (piece.length === 0) return;
    body.push(piece);
    this.#hold(stream, piece.length);
    if (stream.ended || stream.heldBytes <= this.#context.limits.requestBodyBytesMax) return;
    this.#sender.begin(stream, [[":status", "413"]]);
    stream.end();
  }

  #openExchange(stream: Stream): void {
    const body = stream.plainBody!.take();
    const exchange = createExchange(stream, body, (target, status, fields) =>
      this.#sender.begin(target, [[":status", String(status)], ...fields]),
    );
    this.#onHttp2Request?.(exchange);
  }
}

function deliver(stream: Stream, message: Buffer): void {
  stream.head.method?.observer?.received(stream, message);
  stream.onMessage?.(message);
}

function tellHalfClose(stream: Stream): void {
  if (stream.halfCloseTold) return;
  stream.halfCloseTold = true;
  stream.onHalfClose?.();
}

/** grpc-go's texts for a call that takes one message and gets another number. */
export const NO_REQUEST_MESSAGE =
  "cardinality violation: received no request message from non-client-streaming RPC";
const SECOND_REQUEST_MESSAGE =
  "cardinality violation: received multiple request messages for non-client-streaming RPC";

/** How an inflation ended. */
type Inflated =
  | { readonly kind: "ok"; readonly message: Buffer }
  | { readonly kind: "too-large" }
  | { readonly kind: "corrupt"; readonly reason: string };

/**
 * Inflates one gzip'd message, never beyond `bytesMax`. It blocks, which is why the bound matters:
 * one message at the default bound takes a few milliseconds at worst.
 */
function inflateMessage(message: Buffer, bytesMax: number): Inflated {
  try {
    return { kind: "ok", message: gunzipSync(message, { maxOutputLength: Math.max(1, bytesMax) }) };
  } catch (error) {
    if (error instanceof RangeError) return { kind: "too-large" };
    return { kind: "corrupt", reason: messageOf(error) };
  }
}
