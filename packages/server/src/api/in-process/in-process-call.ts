import type { ApiError } from "@kvorum/api";
import { asBuffer, type Clock, Fifo } from "@kvorum/base";
import type { CallStream, StreamOwner } from "@kvorum/client/relay";
import {
  type MessagePart,
  type Metadata,
  type Method,
  type Peer,
  RESPONSE_BYTES_MAX,
  type SplicedMessage,
  Status,
  type StatusCode,
  type StreamCall,
  type TransportLimits,
  type UnaryCall,
} from "@kvorum/grpc";
import { copyParts, lengthOfParts, messagesOfFrames } from "../gateway/message-parts.ts";

/** What a call needs of the server, and of its client's connection. */
export interface InProcessHost {
  readonly clock: Clock;
  readonly messageBytesMax: number;
  readonly limits: TransportLimits;
  readonly peer: Peer;
  /** Memory for a response, which nothing of the member shares. */
  allocate(length: number): Buffer;
  /** Takes a unary call with its request, and calls its `handle` when its turn has come. */
  queue(call: InProcessCall): void;
  /** A unary call has ended after its `handle`. */
  ended(call: InProcessCall): void;
  /** The client knows that the call has ended. */
  forget(call: InProcessCall): void;
}

/** What waits on a stream, in both directions. */
interface Queues {
  readonly requests: Fifo<Buffer>;
  readonly responses: Fifo<Buffer>;
  /** The response that is being written in chunks, and how much of it is there. */
  chunked: { readonly message: Buffer; length: number } | undefined;
  metadata: Record<string, string> | undefined;
  status: { readonly code: StatusCode; readonly message: string } | undefined;
  isHalfClosed: boolean;
  areRequestsPaused: boolean;
  areResponsesPaused: boolean;
  owesDrain: boolean;
  isExchangeDue: boolean;
}

/** A stream's handler gets this many requests in one turn of the event loop. Own figure. */
const REQUESTS_PER_TURN_MAX = 256;

/**
 * One call within the process: a `CallStream` for the client, and a call for the method's handler.
 * Responses are copied, since a handler's bytes may be the cache's own.
 *
 * A unary response goes to the client at once. A stream's messages cross in the next turn of the
 * event loop, so that neither side is ever called from within its own call to the other.
 */
export class InProcessCall implements CallStream, UnaryCall, StreamCall, Metadata {
  readonly owner: StreamOwner;
  readonly deadlineMs: number;
  /** Belongs to the host: the call's index among those of its client. */
  position = 0;
  cancelled = false;
  queuedBytes = 0;
  isFeed = false;
  startMs = 0;
  state: unknown = undefined;
  onCancel: (() => void) | undefined = undefined;
  onMessage: ((message: Buffer) => void) | undefined = undefined;
  onHalfClose: (() => void) | undefined = undefined;
  onDrain: (() => void) | undefined = undefined;
  readonly #method: Method;
  readonly #host: InProcessHost;
  /** Undefined for a unary call. */
  readonly #queues: Queues | undefined;
  #request: Buffer = NO_MESSAGE;
  #hasBegun = false;
  /** The status is decided, though the client may not have it yet. */
  #isOver = false;

  constructor(owner: StreamOwner, method: Method, host: InProcessHost) {
    this.owner = owner;
    this.#method = method;
    this.#host = host;
    const { leftMs } = owner;
    this.deadlineMs = leftMs === Number.POSITIVE_INFINITY ? leftMs : host.clock.nowMs() + leftMs;
    this.#queues = method.kind === "stream" ? createQueues() : undefined;
    this.#exchangeSoon();
  }

  // The client's side

  sendRequest(message: Uint8Array): boolean {
    if (this.#queues === undefined) this.#request = asBuffer(message);
    else this.#queues.requests.push(asBuffer(message));
    this.#exchangeSoon();
    return true;
  }

  endRequests(): void {
    if (this.#queues === undefined) this.#host.queue(this);
    else this.#queues.isHalfClosed = true;
    this.#exchangeSoon();
  }

  pauseResponses(): void {
    if (this.#queues !== undefined) this.#queues.areResponsesPaused = true;
  }

  resumeResponses(): void {
    if (this.#queues?.areResponsesPaused !== true) return;
    this.#queues.areResponsesPaused = false;
    this.#exchangeSoon();
  }

  /** The handler learns of it a little later, since the member's own code may be on the stack. */
  reset(): void {
    this.#host.forget(this);
    if (!this.#hasBegun) this.#cancel(Status.CANCELLED, "");
    else if (!this.#isOver) {
      const code = this.owner.leftMs <= 0 ? Status.DEADLINE_EXCEEDED : Status.CANCELLED;
      void Promise.resolve().then(() => this.#cancel(code, ""));
    }
  }

  // The host's side

  get requestBytes(): number {
    return this.#request.length;
  }

  /** Runs a unary call's handler. */
  handle(): void {
    this.#hasBegun = !this.#refusesRequest(this.#request);
    if (!this.#hasBegun) this.#host.ended(this);
    else if (this.#method.kind === "unary") this.#method.handle(this, this.#request);
  }

  /** Ends a unary call in place of `handle`. */
  refuse({ code, message }: ApiError): void {
    this.#host.clock.soon(() => this.fail(code as StatusCode, message));
  }

  // The handler's side

  get path(): string {
    return this.owner.path;
  }

  get peer(): Peer {
    return this.#host.peer;
  }

  get metadata(): Metadata {
    return this;
  }

  get(name: string): string | undefined {
    return this.owner.metadata[name];
  }

  getAll(name: string): readonly string[] {
    const value = this.get(name);
    return value === undefined ? [] : [value];
  }

  respond(message: Uint8Array): void {
    this.respondParts([message]);
  }

  respondParts(parts: readonly MessagePart[]): void {
    if (!this.#isOver) this.#respond(this.#copyOf(parts));
  }

  respondCopy(scratch: Uint8Array, length: number): void {
    const message = this.#host.allocate(length);
    asBuffer(scratch).copy(message, 0, 0, length);
    this.#respond(message);
  }

  respondSpliced({ head, headBytes, body, bodyStart, bodyEnd, tail }: SplicedMessage): void {
    const tailStart = headBytes + bodyEnd - bodyStart;
    const message = this.#host.allocate(tailStart + tail.length);
    for (let i = 0; i < headBytes; i++) message[i] = head[i]!;
    message.set(
      new Uint8Array(body.buffer, body.byteOffset + bodyStart, bodyEnd - bodyStart),
      headBytes,
    );
    for (let i = 0; i < tail.length; i++) message[tailStart + i] = tail[i]!;
    this.#respond(message);
  }

  refusesResponse(length: number): boolean {
    if (length <= RESPONSE_BYTES_MAX) return false;
    const text = `grpc: trying to send message larger than max (${length} vs. ${RESPONSE_BYTES_MAX})`;
    this.fail(Status.RESOURCE_EXHAUSTED, `${text}; ask for it in parts`);
    return true;
  }

  sendMetadata(name: string, value: string): void {
    this.#queues!.metadata = { [name]: value };
  }

  write(message: Uint8Array): boolean {
    return this.writeParts([message]);
  }

  writeParts(parts: readonly MessagePart[]): boolean {
    if (this.#isOver) return false;
    const message = this.#copyOf(parts);
    this.#queueResponse(message);
    return this.#count(message.length);
  }

  beginPieces(length: number): void {
    this.#queues!.chunked = { message: this.#host.allocate(length), length: 0 };
  }

  writePieces(parts: readonly MessagePart[]): boolean {
    if (this.#isOver) return false;
    const chunked = this.#queues!.chunked!;
    const start = chunked.length;
    chunked.length = copyParts(parts, chunked.message, start);
    if (chunked.length === chunked.message.length) {
      this.#queues!.chunked = undefined;
      this.#queueResponse(chunked.message);
    }
    return this.#count(chunked.length - start);
  }

  writeFramed(scratch: Uint8Array, length: number): boolean {
    let mayGoOn = true;
    for (const message of messagesOfFrames(scratch, length)) mayGoOn = this.write(message);
    return mayGoOn;
  }

  /** There is no output buffer to write messages into. */
  openFrame(): undefined {
    return undefined;
  }

  closeFrame(): boolean {
    return false;
  }

  pause(): void {
    this.#queues!.areRequestsPaused = true;
  }

  resume(): void {
    this.#queues!.areRequestsPaused = false;
    this.#deliverRequests(this.#queues!);
  }

  end(): void {
    this.fail(Status.OK, "");
  }

  fail(code: StatusCode, message: string): void {
    if (this.#decide(code, message)) this.#sendStatus(code, message);
  }

  #copyOf(parts: readonly MessagePart[]): Buffer {
    const message = this.#host.allocate(lengthOfParts(parts));
    copyParts(parts, message, 0);
    return message;
  }

  #respond(message: Buffer): void {
    if (this.#isOver) return;
    this.#method.observer?.sentBytes?.(this, message.length);
    this.#decide(Status.OK, "");
    if (this.owner.accepts(message.length)) this.owner.deliver(message);
    this.#sendStatus(Status.OK, "");
  }

  /** @returns false if the call's status was decided before */
  #decide(code: StatusCode, message: string): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    if (!this.#hasBegun) return true;
    this.#method.observer?.ended(this, code, message);
    if (this.#queues === undefined) this.#host.ended(this);
    return true;
  }

  /** Ends the call against its handler's will. */
  #cancel(code: StatusCode, message: string): void {
    if (this.#isOver) return;
    this.cancelled = true;
    this.fail(code, message);
    this.onCancel?.();
  }

  #sendStatus(code: StatusCode, message: string): void {
    if (this.#queues === undefined) this.#finish(code, message);
    else this.#queues.status = { code, message };
    this.#exchangeSoon();
  }

  #finish(code: StatusCode, message: string): void {
    if (this.owner.isEnded) return;
    this.#host.forget(this);
    this.owner.finish(code, message);
  }

  #refusesRequest({ length }: Buffer): boolean {
    const { messageBytesMax } = this.#host;
    if (length <= messageBytesMax) return false;
    const text = `grpc: received message larger than max (${length} vs. ${messageBytesMax})`;
    this.#cancel(Status.RESOURCE_EXHAUSTED, text);
    return true;
  }

  #queueResponse(message: Buffer): void {
    this.#queues!.responses.push(message);
    this.#method.observer?.sent(1);
    this.#method.observer?.sentBytes?.(this, message.length);
  }

  /** Counts bytes that wait for the client. @returns false if the handler should wait for a drain */
  #count(bytes: number): boolean {
    const { feedHighBytes, streamHighBytes } = this.#host.limits;
    this.queuedBytes += bytes;
    this.#exchangeSoon();
    if (this.queuedBytes < (this.isFeed ? feedHighBytes : streamHighBytes)) return true;
    this.#queues!.owesDrain = true;
    return false;
  }

  #exchangeSoon(): void {
    const queues = this.#queues;
    if (queues === undefined || queues.isExchangeDue) return;
    queues.isExchangeDue = true;
    this.#host.clock.soon(() => this.#exchange(queues));
  }

  /** Opens the stream at first, and then passes on what waits in both directions. */
  #exchange(queues: Queues): void {
    queues.isExchangeDue = false;
    if (!this.#hasBegun && !this.#isOver && this.#method.kind === "stream") {
      this.#hasBegun = true;
      this.#method.open(this);
    }
    this.#deliverRequests(queues);
    const { owner } = this;
    const { metadata, responses } = queues;
    queues.metadata = undefined;
    if (metadata !== undefined && !owner.isEnded) owner.onMetadata?.(metadata);
    while (responses.length > 0 && !queues.areResponsesPaused) {
      const message = responses.shift()!;
      if (owner.accepts(message.length)) owner.deliver(message);
    }
    if (responses.length > 0) return;
    this.queuedBytes = 0;
    if (queues.status !== undefined) this.#finish(queues.status.code, queues.status.message);
    else if (queues.owesDrain && !queues.areResponsesPaused) {
      queues.owesDrain = false;
      this.onDrain?.();
    }
  }

  #deliverRequests(queues: Queues): void {
    for (let left = REQUESTS_PER_TURN_MAX; !this.#isOver && !queues.areRequestsPaused; left--) {
      const message = left > 0 ? queues.requests.shift() : undefined;
      if (message !== undefined) {
        if (this.#refusesRequest(message)) return;
        this.#method.observer?.received(this, message);
        this.onMessage?.(message);
        continue;
      }
      if (queues.requests.length > 0) this.#exchangeSoon();
      else if (queues.isHalfClosed) {
        queues.isHalfClosed = false;
        this.onHalfClose?.();
      }
      return;
    }
  }
}

const NO_MESSAGE = Buffer.alloc(0);

function createQueues(): Queues {
  return {
    requests: new Fifo(),
    responses: new Fifo(),
    chunked: undefined,
    metadata: undefined,
    status: undefined,
    isHalfClosed: false,
    areRequestsPaused: false,
    areResponsesPaused: false,
    owesDrain: false,
    isExchangeDue: false,
  };
}
