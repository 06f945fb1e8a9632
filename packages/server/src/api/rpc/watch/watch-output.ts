import { ApiError, apiError } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { type FrameSpace, Status, type StreamCall } from "@kvorum/grpc";
import type { ResponsePiece, WatchOutput } from "@kvorum/mvcc";
import { failRead } from "../response/responder.ts";

/**
 * How many responses to a client's requests may queue behind a long one. Source: about as many
 * as fit into the transport's queue for a stream.
 */
const WAITING_RESPONSES_MAX = 100_000;

export interface CallWatchOutputOptions {
  readonly call: StreamCall;
  readonly clock: Clock;
  /** The stream may write again. */
  readonly onDrained: () => void;
  /** The call has ended. */
  readonly onEnd: () => void;
}

/**
 * Writes a watch stream's responses to its call, and owns the call's `onDrain` and `onCancel`. A
 * long response is sent one chunk per turn of the event loop, with backpressure, and later
 * responses wait for it.
 */
export class CallWatchOutput implements WatchOutput {
  readonly #options: CallWatchOutputOptions;
  readonly #call: StreamCall;
  #long: Generator<ResponsePiece, void, void> | undefined;
  #isTurnDue = false;
  #waiting: (readonly Uint8Array[])[] = [];

  constructor(options: CallWatchOutputOptions) {
    this.#options = options;
    this.#call = options.call;
    this.#call.onCancel = () => this.end();
    this.#call.onDrain = () => {
      if (this.#long === undefined) options.onDrained();
      else this.#goOnSoon();
    };
  }

  get isCongested(): boolean {
    return this.#call.peer.sendBuffer?.isCongested === true;
  }

  write(parts: readonly Uint8Array[]): boolean {
    if (this.#long === undefined) return this.#call.writeParts(parts);
    if (this.#waiting.push(parts) > WAITING_RESPONSES_MAX) {
      const text = `the client reads too slowly, more than ${WAITING_RESPONSES_MAX} responses wait`;
      this.#call.fail(Status.RESOURCE_EXHAUSTED, text);
      this.end();
    }
    return false;
  }

  writeLong(pieces: Generator<ResponsePiece, void, void>): void {
    this.#long = pieces;
    // Start now, so that the response's old values are retained before a compaction can run.
    this.#goOn();
  }

  writeFramed(bytes: Uint8Array, length: number, responses: number): boolean {
    return this.#call.writeFramed(bytes, length, responses);
  }

  openFrame(bytesMin: number): FrameSpace | undefined {
    return this.#call.openFrame(bytesMin);
  }

  closeFrame(length: number, responses: number): boolean {
    return this.#call.closeFrame(length, responses);
  }

  /** Drops what is not sent yet. The call has ended, or is about to. */
  end(): void {
    this.#long?.return();
    this.#long = undefined;
    this.#waiting = [];
    this.#options.onEnd();
  }

  #goOnSoon(): void {
    if (this.#isTurnDue) return;
    this.#isTurnDue = true;
    this.#options.clock.soon(() => {
      this.#isTurnDue = false;
      this.#goOn();
    });
  }

  #goOn(): void {
    if (this.#long === undefined) return;
    try {
      const next = this.#long.next();
      if (next.done) this.#sendWaiting();
      else this.#send(next.value);
    } catch (error) {
      // On this status a client resumes its watch, and then learns of any compaction.
      failRead(this.#call, error instanceof ApiError ? apiError("timeout") : error);
      this.end();
    }
  }

  #send({ responseBytes, parts }: ResponsePiece): void {
    if (responseBytes !== undefined) {
      if (this.#call.refusesResponse(responseBytes)) {
        this.end();
        return;
      }
      this.#call.beginPieces(responseBytes);
    }
    if (parts.length === 0 || this.#call.writePieces(parts)) this.#goOnSoon();
  }

  #sendWaiting(): void {
    this.#long = undefined;
    let mayGoOn = true;
    for (const parts of this.#waiting.splice(0)) mayGoOn = this.#call.writeParts(parts);
    if (mayGoOn) this.#options.onDrained();
  }
}
