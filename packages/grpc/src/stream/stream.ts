import type { Fifo, GatheredBytes } from "@kvorum/base";
import { ReceiveWindow } from "../flow-control/receive-window.ts";
import type { Upload } from "../flow-control/uploads/upload-budget.ts";
import type { RequestHead } from "../headers/request-head.ts";
import { headFields } from "../headers/response-headers.ts";
import type { Field } from "../http2/hpack/encoder.ts";
import { ErrorCode } from "../http2/http2-error.ts";
import { portions, RESPONSE_BYTES_MAX } from "../limits.ts";
import type { SendBudget } from "../send/send-budget.ts";
import type { SendQueue } from "../send/send-queue.ts";
import type { UnreadResponse } from "../send/stalled-readers.ts";
import type { ServerContext } from "../server-context.ts";
import {
  type FrameSpace,
  type MessagePart,
  type Metadata,
  type Peer,
  type ResponsePieces,
  type SplicedMessage,
  Status,
  type StatusCode,
  type StreamCall,
  type UnaryCall,
} from "../types.ts";
import type { DeadlineEntry } from "./deadline-wheel.ts";
import { MESSAGE_PREFIX_BYTES, type MessageReader } from "./message-reader.ts";

const OVER_BUDGET_TEXT =
  "too many responses are queued on this connection; any writes were committed. Send fewer requests at once";

/** How a stream's messages go out; `Sender` does it. */
export interface StreamSender {
  /** What the client grants a new stream. */
  readonly initialWindow: number;
  /** Bytes queued for all streams together. */
  readonly queuedBytes: number;
  /** How many frames have left the queues of all streams. */
  readonly pumpedFrames: number;
  /** Sends these fields in place of the usual head. */
  begin(stream: Stream, fields: readonly Field[]): void;
  /** Queues one message; a small one goes out with this turn's output. The bytes are taken over. */
  send(stream: Stream, message: Uint8Array): void;
  sendParts(stream: Stream, parts: readonly MessagePart[]): void;
  /** Queues the prefix of a message whose bytes follow by `sendPieces`. */
  beginPieces(stream: Stream, length: number): void;
  sendPieces(stream: Stream, parts: readonly MessagePart[]): void;
  sendCopy(stream: Stream, scratch: Uint8Array, length: number): void;
  sendFramed(stream: Stream, scratch: Uint8Array, length: number): void;
  openFrame(stream: Stream, bytesMin: number): FrameSpace | undefined;
  closeFrame(stream: Stream, length: number): void;
  sendSpliced(stream: Stream, message: SplicedMessage): void;
  /** The status is decided: trailers follow what is queued. */
  finish(stream: Stream): void;
  /** Forgets what is queued. */
  dropQueue(stream: Stream): void;
}

/** What a stream asks of its connection. */
export interface StreamHost {
  readonly peer: Peer;
  readonly sender: StreamSender;
  readonly sendBudget: Pick<
    SendBudget,
    "allowanceBytes" | "promisedBytes" | "defersLarge" | "admitsLarge"
  >;
  readonly context: ServerContext;
  /** Ends a stream whose response nobody takes any more. */
  abandon(stream: Stream, errorCode?: ErrorCode): void;
  /** The handler wants messages again. */
  resumed(stream: Stream): void;
}

/**
 * One HTTP/2 stream, and the call on it as the handler sees it.
 *
 *              HEADERS                END_STREAM from the client
 *     (idle) ---------> open ------------------------------------> half-closed (remoteDone)
 *                        |                                              |
 *                        | status decided (ended), queue empty,         | the same
 *                        | trailers and RST_STREAM NO_ERROR             |
 *                        v                                              v
 *                     closed <------- RST_STREAM of either end ------ closed
 */
export class Stream
  implements UnaryCall, StreamCall, ResponsePieces, DeadlineEntry, UnreadResponse
{
  readonly id: number;
  readonly head: RequestHead;
  readonly #host: StreamHost;

  // Owned by the handler.
  startMs = 0;
  state: unknown = undefined;
  cancelled = false;
  isFeed = false;
  onCancel: (() => void) | undefined = undefined;
  onMessage: ((message: Buffer) => void) | undefined = undefined;
  onHalfClose: (() => void) | undefined = undefined;
  onDrain: (() => void) | undefined = undefined;

  // Owned by the receiving side.
  /** When its HEADERS arrived, truncated to 32 bits: a fraction would be heap-allocated. */
  openedMs = 0;
  /** The handler was called, so its observer must be told when the call ends. */
  begun = false;
  /** The client has sent END_STREAM. */
  remoteDone = false;
  /** `onHalfClose` has been called. */
  halfCloseTold = false;
  /** How much of the declared body length is still to come; -1 without a declaration. */
  bodyLeft: number;
  receiveWindow: ReceiveWindow | undefined = undefined;
  /** The window has grown beyond the first one. */
  isWindowOpen = false;
  /** Set for a large request that is no stream of messages. */
  upload: Upload | undefined = undefined;
  /** A message of which only a part has come. */
  reader: MessageReader | undefined = undefined;
  /** The message of a unary call, until the client's END_STREAM. */
  request: Buffer | undefined = undefined;
  /** Messages that came while the handler had paused. */
  inbox: Fifo<Buffer> | undefined = undefined;
  paused = false;
  /** `inbox` is being delivered. */
  delivering = false;
  /** Bytes of `inbox`, `reader` and a waiting `request`, counted against the connection's bound. */
  heldBytes = 0;
  /** What it has of the server's `RequestBudget`. */
  chargedBytes = 0;
  /** The request body when this is no gRPC call but plain HTTP/2. */
  plainBody: GatheredBytes | undefined = undefined;

  // Owned by the sending side.
  sendWindow: number;
  queue: SendQueue | undefined = undefined;
  #promisedBytes = 0;
  /** See `hold`. */
  #responseHeldBytes = 0;
  /** How many frames have left its queue. */
  pumpedFrames = 0;
  /** Whether it is in the sender's round-robin ring. */
  inRing = false;
  headSent = false;
  wantsDrain = false;
  /** The status is decided. */
  ended = false;
  /** Nothing more goes either way; the connection has forgotten the stream. */
  closed = false;
  statusCode: StatusCode = Status.OK;
  statusMessage = "";

  // Owned by the deadline wheel.
  deadlineMs = Number.POSITIVE_INFINITY;
  wheelNext: DeadlineEntry | undefined = undefined;
  wheelPrevious: DeadlineEntry | undefined = undefined;
  wheelSlot = -1;

  constructor(id: number, head: RequestHead, host: StreamHost) {
    this.id = id;
    this.head = head;
    this.#host = host;
    this.bodyLeft = head.contentLength;
    this.sendWindow = host.sender.initialWindow;
  }

  get path(): string {
    return this.head.path;
  }

  get metadata(): Metadata {
    return this.head.metadata;
  }

  get peer(): Peer {
    return this.#host.peer;
  }

  get queuedBytes(): number {
    return this.queue === undefined ? 0 : this.queue.bytes;
  }

  get unreadBytes(): number {
    return this.queuedBytes;
  }

  /** With an open window it only waits for its turn, so the connection's progress counts. */
  get progress(): number {
    return this.sendWindow > 0 ? this.#host.sender.pumpedFrames : -this.pumpedFrames;
  }

  hold(bytes: number): void {
    if (bytes === this.#responseHeldBytes || (this.closed && bytes > 0)) return;
    const { queued } = this.#host.context;
    queued.bytes += bytes - this.#responseHeldBytes;
    queued.heldBytes += bytes - this.#responseHeldBytes;
    this.#responseHeldBytes = bytes;
  }

  leaveUploads(): void {
    if (this.upload !== undefined) this.#host.context.uploadBudget.leave(this.upload);
  }

  get allowanceBytes(): number {
    return this.#host.sendBudget.allowanceBytes;
  }

  get defersLarge(): boolean {
    return this.#host.sendBudget.defersLarge(this);
  }

  admitsLarge(bytes: number): boolean {
    // A finished call must not take a slot or wait for one.
    return this.ended || this.cancelled || this.#host.sendBudget.admitsLarge(this, bytes);
  }

  /** Sets how much of the connection's send budget is reserved for chunks still to come. */
  promise(bytes: number): void {
    this.#host.sendBudget.promisedBytes += bytes - this.#promisedBytes;
    this.#promisedBytes = bytes;
  }

  respond(message: Uint8Array): void {
    if (this.ended || this.cancelled || this.#failsOverBudget(message.length)) return;
    this.#host.sender.send(this, message);
    this.#sent(message.length);
    this.#finish();
  }

  respondParts(parts: readonly MessagePart[]): void {
    const length = lengthOf(parts);
    if (this.ended || this.cancelled || this.#failsOverBudget(length)) return;
    this.#host.sender.sendParts(this, parts);
    this.#sent(length);
    this.#finish();
  }

  respondCopy(scratch: Uint8Array, length: number): void {
    if (this.ended || this.cancelled) return;
    this.#host.sender.sendCopy(this, scratch, length);
    this.#sent(length);
    this.#finish();
  }

  respondSpliced(message: SplicedMessage): void {
    if (this.ended || this.cancelled) return;
    this.#host.sender.sendSpliced(this, message);
    this.#sent(message.headBytes + message.bodyEnd - message.bodyStart + message.tail.length);
    this.#finish();
  }

  refusesResponse(length: number): boolean {
    if (this.head.method?.kind === "unary" && this.#failsOverBudget(length)) return true;
    if (length <= RESPONSE_BYTES_MAX) return false;
    const text = `grpc: trying to send message larger than max (${length} vs. ${RESPONSE_BYTES_MAX})`;
    this.fail(Status.RESOURCE_EXHAUSTED, `${text}; ask for it in parts`);
    return true;
  }

  respondInPieces(length: number): ResponsePieces {
    if (this.ended || this.cancelled) return this;
    this.promise(Math.min(length, portions.promisedBytesMax));
    this.#host.sender.beginPieces(this, length);
    return this;
  }

  beginPieces(length: number): void {
    if (this.ended || this.cancelled) return;
    this.#host.sender.beginPieces(this, length);
    this.head.method?.observer?.sent(1);
  }

  writePieces(parts: readonly MessagePart[]): boolean {
    if (this.ended || this.cancelled) return false;
    for (const { length } of parts) this.promise(Math.max(0, this.#promisedBytes - length));
    this.#host.sender.sendPieces(this, parts);
    this.#sent(lengthOf(parts));
    return !this.wantsDrain;
  }

  fail(code: StatusCode, message: string): void {
    if (this.ended || this.cancelled) return;
    this.statusCode = code;
    this.statusMessage = message;
    this.#finish();
  }

  sendMetadata(name: string, value: string): void {
    if (this.ended || this.cancelled) return;
    this.#host.sender.begin(this, headFields([name, value]));
  }

  write(message: Uint8Array): boolean {
    if (this.ended || this.cancelled) return false;
    const hadToWait = this.wantsDrain;
    this.#host.sender.send(this, message);
    this.#sent(message.length);
    this.head.method?.observer?.sent(1);
    return this.#mayGoOn(hadToWait);
  }

  writeParts(parts: readonly MessagePart[]): boolean {
    if (this.ended || this.cancelled) return false;
    const hadToWait = this.wantsDrain;
    this.#host.sender.sendParts(this, parts);
    this.#sent(lengthOf(parts));
    this.head.method?.observer?.sent(1);
    return this.#mayGoOn(hadToWait);
  }

  writeFramed(scratch: Uint8Array, length: number, messages: number): boolean {
    if (this.ended || this.cancelled) return false;
    const hadToWait = this.wantsDrain;
    this.#host.sender.sendFramed(this, scratch, length);
    this.#sent(length - messages * MESSAGE_PREFIX_BYTES);
    this.head.method?.observer?.sent(messages);
    return this.#mayGoOn(hadToWait);
  }

  openFrame(bytesMin: number): FrameSpace | undefined {
    if (this.ended || this.cancelled) return undefined;
    return this.#host.sender.openFrame(this, bytesMin);
  }

  closeFrame(length: number, messages: number): boolean {
    this.#host.sender.closeFrame(this, length);
    this.#sent(length - messages * MESSAGE_PREFIX_BYTES);
    this.head.method?.observer?.sent(messages);
    return !this.wantsDrain;
  }

  end(): void {
    if (this.ended || this.cancelled) return;
    this.#finish();
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    this.#host.resumed(this);
  }

  /** The stream's receive window, created when the first DATA frame needs it. */
  window(): ReceiveWindow {
    this.receiveWindow ??= new ReceiveWindow(this.#host.context.limits.streamWindowBytes);
    return this.receiveWindow;
  }

  /** Handles the deadline: tells the handler, then the client. A response in flight is cut off. */
  expire(): void {
    if (this.closed) return;
    if (this.ended) {
      this.#host.abandon(this);
      return;
    }
    this.cancel(Status.DEADLINE_EXCEEDED);
    this.#host.sender.dropQueue(this);
    this.statusCode = Status.DEADLINE_EXCEEDED;
    this.statusMessage = "context deadline exceeded";
    this.ended = true;
    this.#host.sender.finish(this);
  }

  /** Ends the stream with RST_STREAM, drops what is queued, and tells the handler. */
  reset(): void {
    if (this.closed) return;
    this.#host.abandon(this);
    this.cancel();
  }

  /** Like `reset`, for lack of memory. With this code, etcd's client resumes a watch. */
  breakOff(): void {
    if (this.closed) return;
    this.#host.abandon(this, ErrorCode.INTERNAL_ERROR);
    this.cancel();
  }

  /** Fails the call after a client error, and tells the handler to stop. */
  abort(code: StatusCode, message: string): void {
    if (this.ended || this.cancelled) return;
    this.fail(code, message);
    this.#tellCancelled();
  }

  /** Tells the handler, once, that nobody waits for its response any more. */
  cancel(code: StatusCode = Status.CANCELLED): void {
    if (this.ended || this.cancelled) return;
    this.#tellCancelled();
    if (this.begun) this.head.method?.observer?.ended(this, code, "");
    else this.head.method?.observer?.dropped?.(code);
  }

  #sent(bytes: number): void {
    this.head.method?.observer?.sentBytes?.(this, bytes);
  }

  #tellCancelled(): void {
    this.cancelled = true;
    const { onCancel } = this;
    this.onCancel = undefined;
    onCancel?.();
  }

  /**
   * Fails a long response while the connection is above its hard limit. Unlike reads, writes don't
   * wait for send budget, so the responses of one batch could otherwise use up all memory.
   */
  #failsOverBudget(length: number): boolean {
    const { sender, context } = this.#host;
    if (sender.queuedBytes <= context.limits.queuedResponseHardBytesMax) return false;
    if (length <= context.limits.copyResponseBytesMax) return false;
    this.fail(Status.RESOURCE_EXHAUSTED, OVER_BUDGET_TEXT);
    return true;
  }

  #finish(): void {
    this.ended = true;
    this.#host.sender.finish(this);
    if (this.begun) this.head.method?.observer?.ended(this, this.statusCode, this.statusMessage);
  }

  /**
   * Enforces the stream's queue limit after a write. A handler that obeys backpressure is exempt.
   */
  #mayGoOn(hadToWait: boolean): boolean {
    const { streamQueueBytesMax } = this.#host.context;
    if (hadToWait && this.queuedBytes > streamQueueBytesMax) {
      this.#host.sender.dropQueue(this);
      this.abort(
        Status.RESOURCE_EXHAUSTED,
        `grpc: the client reads too slowly, more than ${streamQueueBytesMax} bytes are queued`,
      );
      return false;
    }
    return !this.wantsDrain;
  }
}

function lengthOf(parts: readonly MessagePart[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  return length;
}
