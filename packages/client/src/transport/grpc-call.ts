import type { IncomingHttpHeaders } from "node:http2";
import { messageOf, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Status } from "@kvorum/grpc/wire";
import {
  asClientError,
  type ClientError,
  canceledError,
  deadlineError,
  statusError,
} from "../client-error.ts";
import { errorOfStatus } from "./call-status.ts";
import type { CallStream, Carrier, Metadata, StreamOwner } from "./carrier.ts";
import { listenForAbort, stopListening } from "./listen-for-abort.ts";
import { encode, type Method } from "./method.ts";

export interface GrpcCallOptions {
  /** The call's only request, encoded. Without one, the owner sends requests with `write`. */
  readonly message?: Uint8Array;
  /** Whether it is sent again if its connection fails, as a read is. */
  readonly isRepeatable?: boolean | undefined;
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

/** The part of a call that its channel uses. */
export interface QueuedCall {
  /** Whether its owner goes on sending requests, as to a watch. */
  readonly isBidirectional: boolean;
  start(carrier: Carrier): void;
  fail(error: ClientError): void;
}

/**
 * One gRPC call of any kind: its messages, their limits, its deadline and its signal. Requests that
 * are written before it has a stream wait in it. The owner of a unary call must set the callbacks
 * at once; the owner of another call may set them until the next turn of the event loop.
 */
export class GrpcCall<Request, Response> implements QueuedCall, StreamOwner {
  /** Takes the response's headers, before its first message. */
  onMetadata: ((headers: IncomingHttpHeaders) => void) | undefined;
  onMessage: ((response: Response) => void) | undefined;
  /** More requests may be written, after `write` has returned false. */
  onDrain: (() => void) | undefined;
  /** Is called once, and last. The error is undefined for the status OK. */
  onEnd: ((error: ClientError | undefined) => void) | undefined;

  readonly #method: Method<Request, Response>;
  readonly #options: GrpcCallOptions;
  readonly #limits: MessageLimits;
  readonly #deadlineTimer: Timer | undefined;
  readonly #onAbort: (() => void) | undefined;
  /** The calls that wait for a stream, while this is one of them. */
  #queue: Set<QueuedCall> | undefined;
  /** Keeps the process alive during that wait; a dial alone does not. */
  #queueTimer: Timer | undefined;
  #stream: CallStream | undefined;
  /** The messages that were written before the call had a stream. */
  #unsent: Uint8Array[] | undefined;
  #isHalfClosed = false;
  #isEnded = false;

  constructor(method: Method<Request, Response>, options: GrpcCallOptions, limits: MessageLimits) {
    this.#method = method;
    this.#options = options;
    this.#limits = limits;
    const { signal } = options;
    if (signal) {
      this.#onAbort = () => this.fail(canceledError(signal.reason));
      listenForAbort(signal, this.#onAbort);
    }
    // Node keeps a list of timers for each delay, so fractions would make a list for each call.
    const leftMs = Math.ceil(this.leftMs);
    if (leftMs !== Number.POSITIVE_INFINITY) {
      this.#deadlineTimer = nodeClock.after(leftMs, () => this.fail(deadlineError(undefined)));
    }
    if (options.message === undefined) return;
    this.#send(options.message);
    this.halfClose();
  }

  get path(): string {
    return this.#method.path;
  }

  get metadata(): Metadata {
    return this.#options.metadata;
  }

  get leftMs(): number {
    const { deadlineMs } = this.#options;
    return deadlineMs === undefined ? Number.POSITIVE_INFINITY : deadlineMs - nodeClock.nowMs();
  }

  get isBidirectional(): boolean {
    return this.#options.message === undefined;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Sends one of several requests. @returns false if the caller should wait for `onDrain` */
  write(request: Request): boolean {
    if (this.#isEnded || this.#isHalfClosed) return false;
    try {
      return this.#send(encode(this.#method, request));
    } catch (error) {
      this.fail(asClientError(error));
      return false;
    }
  }

  /** Tells the server that no more requests follow. */
  halfClose(): void {
    if (this.#isEnded || this.#isHalfClosed) return;
    this.#isHalfClosed = true;
    this.#stream?.endRequests();
  }

  /** Applies backpressure to the server. Messages that have arrived may still be delivered. */
  pause(): void {
    if (!this.#isEnded) this.#stream?.pauseResponses();
  }

  resume(): void {
    this.#stream?.resumeResponses();
  }

  cancel(): void {
    if (!this.#isEnded) this.fail(canceledError());
  }

  /** Ends the call from the client's side. `onEnd` follows in the next turn of the event loop. */
  fail(error: ClientError): void {
    if (this.#isEnded) return;
    this.#release();
    this.#stream?.reset();
    nodeClock.soon(() => this.#report(error));
  }

  /** For the channel: the call stays in `queue` until it starts or ends. */
  waitIn(queue: Set<QueuedCall>): void {
    if (this.#isEnded) return;
    this.#queue = queue.add(this);
    this.#queueTimer = nodeClock.after(Number.POSITIVE_INFINITY, () => undefined);
  }

  start(carrier: Carrier): void {
    if (this.#isEnded) return;
    this.#leaveQueue();
    if (this.leftMs <= 0) {
      this.fail(deadlineError(undefined));
      return;
    }
    const stream = carrier.open(this);
    if (stream === undefined) return;
    this.#stream = stream;
    const unsent = this.#unsent;
    this.#unsent = undefined;
    let mayGoOn = false;
    if (unsent !== undefined) for (const message of unsent) mayGoOn = stream.sendRequest(message);
    if (mayGoOn) this.drained();
    if (this.#isHalfClosed) stream.endRequests();
  }

  drained(): void {
    if (!this.#isEnded) this.onDrain?.();
  }

  accepts(length: number): boolean {
    const { receiveBytesMax } = this.#limits;
    if (length > receiveBytesMax) {
      const text = `Received message larger than max (${length} vs ${receiveBytesMax})`;
      this.fail(statusError(Status.RESOURCE_EXHAUSTED, text));
    }
    return !this.#isEnded;
  }

  deliver(message: Buffer): boolean {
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

  finish(code: number, message: string): void {
    if (this.#isEnded) return;
    this.#release();
    this.#report(errorOfStatus(code, message));
  }

  #leaveQueue(): void {
    this.#queue?.delete(this);
    this.#queueTimer?.clear();
  }

  /** Fails the call if the message is too long. @returns as `write` */
  #send(message: Uint8Array): boolean {
    const { sendBytesMax } = this.#limits;
    if (message.length > sendBytesMax) {
      const text = `trying to send message larger than max (${message.length} vs. ${sendBytesMax})`;
      this.fail(statusError(Status.RESOURCE_EXHAUSTED, text));
    } else if (this.#stream !== undefined) return this.#stream.sendRequest(message);
    else if (this.#unsent === undefined) this.#unsent = [message];
    else this.#unsent.push(message);
    return false;
  }

  #release(): void {
    this.#isEnded = true;
    this.#unsent = undefined;
    this.#deadlineTimer?.clear();
    if (this.#onAbort) stopListening(this.#options.signal, this.#onAbort);
    this.#leaveQueue();
  }

  #report(error: ClientError | undefined): void {
    this.#options.onStatus(error);
    this.onEnd?.(error);
  }
}
