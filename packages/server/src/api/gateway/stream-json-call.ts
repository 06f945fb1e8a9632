import { Fifo } from "@kvorum/base";
import {
  type MessagePart,
  type Metadata,
  type Peer,
  Status,
  type StatusCode,
  type StreamCall,
} from "@kvorum/grpc";
import { writeApart } from "../../shared/http/write-apart.ts";
import type { CallContext } from "./call-context.ts";
import { CallEnd } from "./call-end.ts";
import { bytesOfParts, lengthOfParts, messagesOfFrames, tooLongText } from "./message-parts.ts";
import { httpStatusOf, type Refusal, refusalJson } from "./refusal.ts";
import { CALL_HEADERS, JSON_TYPE, respondRefusal } from "./respond-json.ts";
import { shortJson } from "./short-json.ts";
import { type JsonPosition, StreamedJson } from "./streamed-json.ts";

/** Approximate memory overhead of a queued message. */
const MESSAGE_OVERHEAD_BYTES = 128;

const LINE_START = Buffer.from('{"result":');
const LINE_END = Buffer.from("}\n");

/** A streaming call whose messages become lines of a response: {"result":...}, or {"error":...}. */
export class StreamJsonCall implements StreamCall {
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: Peer;
  readonly deadlineMs: number;
  readonly callEnd: CallEnd;
  onCancel: (() => void) | undefined = undefined;
  onMessage: ((message: Buffer) => void) | undefined = undefined;
  onHalfClose: (() => void) | undefined = undefined;
  onDrain: (() => void) | undefined = undefined;
  startMs = 0;
  state: unknown = undefined;
  readonly #context: CallContext;
  readonly #received = new Fifo<Buffer>();
  #receivedBytes = 0;
  /** The chunks of a message received so far. It is converted to JSON as a whole. */
  #chunks: MessagePart[] = [];
  #chunkBytesLeft = 0;
  /** Takes the chunks instead, if the message is too long to hold in memory. */
  #streamed: StreamedJson | undefined;
  /** Bytes of the long message being converted and of those queued after it, including overhead. */
  #unsentBytes = 0;
  #isEnding = false;
  #isPaused = false;
  #isHalfClosed = false;

  constructor(context: CallContext) {
    this.#context = context;
    this.path = context.route.json.path;
    this.metadata = context.metadata;
    this.peer = context.peer;
    this.deadlineMs = context.deadlineMs;
    const onDeadline = (refusal: Refusal) => {
      if (this.callEnd.hasBegun) this.#endWith(refusal);
      else respondRefusal(context.response, refusal);
    };
    this.callEnd = new CallEnd(context, { call: this, onDeadline });
    context.response.on("drain", () => {
      if (this.callEnd.isOver) return;
      if (this.#unsentBytes === 0) this.onDrain?.();
      else this.#streamed?.resume();
    });
  }

  get cancelled(): boolean {
    return this.callEnd.isCancelled;
  }

  get queuedBytes(): number {
    return this.#context.response.writableLength + this.#unsentBytes;
  }

  /** Takes a message from the client. It is queued while the handler has paused. */
  receive(message: Buffer): void {
    if (this.#receivedBytes > this.#context.limits.streamWaitingBytesMax) {
      this.#overflow("too many messages wait for the server: read answers before sending more");
      return;
    }
    this.#received.push(message);
    this.#receivedBytes += message.length + MESSAGE_OVERHEAD_BYTES;
    this.#deliver();
  }

  /** The client sends no more. */
  halfClose(): void {
    this.#isHalfClosed = true;
    this.#deliver();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
  }

  sendMetadata(name: string, value: string): void {
    if (!this.callEnd.isOver) this.#context.response.setHeader(`Grpc-Metadata-${name}`, value);
  }

  write(message: Uint8Array): boolean {
    return this.writeParts([message]);
  }

  writeParts(parts: readonly MessagePart[]): boolean {
    if (this.callEnd.isOver) return false;
    const { route, traffic, limits, longJson } = this.#context;
    // Checked before the write: one message's JSON may exceed the limit, however fast the client
    // is.
    if (this.queuedBytes > limits.streamQueueBytesMax) {
      this.#overflow("too many messages wait for the client");
      return false;
    }
    const length = lengthOfParts(parts);
    traffic.sentBytes += length;
    route.method.observer?.sentBytes?.(this, length);
    const { output } = route.json;
    if (length <= limits.jsonPieceBytes && this.#unsentBytes === 0) {
      const json = shortJson(output, bytesOfParts(parts), this);
      return json !== undefined && this.#send(`{"result":${json}}\n`);
    }
    const bytes = length + MESSAGE_OVERHEAD_BYTES;
    this.#unsentBytes += bytes;
    const onMade = (json: readonly Buffer[]) => this.#sendLate([LINE_START, ...json], bytes);
    longJson.add({ output, parts: [...parts], call: this, onMade, isStreamed: true });
    return false;
  }

  refusesResponse(length: number): boolean {
    const { responseBytesMax } = this.#context.limits;
    if (length <= responseBytesMax) return false;
    this.fail(Status.RESOURCE_EXHAUSTED, tooLongText(length, responseBytesMax));
    return true;
  }

  beginPieces(length: number): void {
    this.#chunkBytesLeft = length;
    if (length <= this.#context.limits.wholeMessageBytesMax) return;
    this.#unsentBytes += MESSAGE_OVERHEAD_BYTES;
    this.#context.route.method.observer?.sentBytes?.(this, length);
    this.#streamed = new StreamedJson(this.#context, {
      call: this,
      messageBytes: length,
      send: (json, position) => this.#sendStreamed(json, position),
      onDrain: () => {
        if (this.#streamed !== undefined) this.onDrain?.();
      },
    });
  }

  writePieces(parts: readonly MessagePart[]): boolean {
    if (this.#streamed !== undefined) {
      this.#streamed.write(parts);
      return false;
    }
    this.#chunks = this.#chunks.concat(parts);
    this.#chunkBytesLeft -= lengthOfParts(parts);
    return this.#chunkBytesLeft > 0 || this.writeParts(this.#chunks.splice(0));
  }

  writeFramed(scratch: Uint8Array, length: number): boolean {
    let mayGoOn = true;
    const copy = Buffer.from(scratch.subarray(0, length));
    for (const message of messagesOfFrames(copy, length)) mayGoOn = this.write(message);
    return mayGoOn;
  }

  /** There is no output buffer to write messages into, since they are converted to JSON first. */
  openFrame(): undefined {
    return undefined;
  }

  closeFrame(): boolean {
    return false;
  }

  end(): void {
    this.#isEnding = true;
    if (this.#unsentBytes > 0 || !this.callEnd.finish(Status.OK)) return;
    const { response } = this.#context;
    // A gRPC server's metadata come with its first message.
    if (!response.headersSent) response.writeHead(200, {});
    response.end();
  }

  /** Messages not yet converted to JSON are dropped, so the client gets a prefix without gaps. */
  fail(code: StatusCode, message: string): void {
    if (this.callEnd.finish(code, message)) this.#endWith({ code, message });
  }

  /** Like `fail`, but also notifies the handler. */
  abort(refusal: Refusal): void {
    if (this.callEnd.cancel(refusal.code, refusal.message)) this.#endWith(refusal);
  }

  #sendStreamed(json: Buffer, { isFirst, isLast }: JsonPosition): boolean {
    const parts = isFirst ? [LINE_START, json] : [json];
    if (isLast) {
      this.#streamed = undefined;
      this.#sendLate(parts, MESSAGE_OVERHEAD_BYTES);
      return true;
    }
    this.#beginResponse();
    return writeApart(this.#context.response, Buffer.concat(parts));
  }

  /** Ends a line that counted as `bytes` of `#unsentBytes`. */
  #sendLate(parts: readonly Buffer[], bytes: number): void {
    this.#unsentBytes -= bytes;
    this.#context.unread.written(this.#context.response, lengthOfParts(parts));
    const mayGoOn = this.#send(Buffer.concat([...parts, LINE_END]));
    if (this.#unsentBytes > 0) return;
    if (this.#isEnding) this.end();
    else if (mayGoOn) this.onDrain?.();
  }

  #send(line: string | Buffer): boolean {
    const { route, response } = this.#context;
    this.#beginResponse();
    const mayGoOn = writeApart(response, line);
    route.method.observer?.sent(1);
    return mayGoOn;
  }

  #overflow(message: string): void {
    this.abort({ code: Status.RESOURCE_EXHAUSTED, message });
  }

  #deliver(): void {
    while (!this.#isPaused && !this.callEnd.isOver) {
      const message = this.#received.shift();
      if (message === undefined) break;
      this.#receivedBytes -= message.length + MESSAGE_OVERHEAD_BYTES;
      this.#context.traffic.receivedBytes += message.length;
      this.#context.route.method.observer?.received(this, message);
      this.onMessage?.(message);
    }
    if (this.#isPaused || this.#received.length > 0 || !this.#isHalfClosed) return;
    this.#isHalfClosed = false;
    if (!this.callEnd.isOver) this.onHalfClose?.();
  }

  #beginResponse(): void {
    const { response } = this.#context;
    if (!response.headersSent) response.writeHead(200, { ...JSON_TYPE, ...CALL_HEADERS });
  }

  #endWith(refusal: Refusal): void {
    const { response } = this.#context;
    if (this.#streamed?.hasBegun) {
      response.destroy();
      return;
    }
    if (!response.headersSent) response.writeHead(httpStatusOf(refusal.code), JSON_TYPE);
    response.end(`{"error":${refusalJson(refusal)}}\n`);
  }
}
