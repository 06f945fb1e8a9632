import {
  type MessagePart,
  type Metadata,
  type Peer,
  type ResponsePieces,
  type SplicedMessage,
  Status,
  type StatusCode,
  type UnaryCall,
} from "@kvorum/grpc";
import type { CallContext } from "./call-context.ts";
import { CallEnd } from "./call-end.ts";
import { bytesOfParts, lengthOfParts, tooLongText, wholeOfParts } from "./message-parts.ts";
import type { Refusal } from "./refusal.ts";
import { CALL_HEADERS, JSON_TYPE, respondJson, respondRefusal } from "./respond-json.ts";
import { shortJson } from "./short-json.ts";
import { StreamedJson } from "./streamed-json.ts";

const RANGE = "/etcdserverpb.KV/Range";
/** What a streamed response has read and not yet converted: about one large value. */
const PART_BYTES = 1024 ** 2;

/** A unary call whose response becomes the JSON body of an HTTP response. */
export class UnaryJsonCall implements UnaryCall, ResponsePieces {
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: Peer;
  readonly deadlineMs: number;
  readonly callEnd: CallEnd;
  onCancel: (() => void) | undefined = undefined;
  onDrain: (() => void) | undefined = undefined;
  leaveUploads: () => void = () => {};
  startMs = 0;
  state: unknown = undefined;
  readonly #context: CallContext;
  #streamed: StreamedJson | undefined;
  #heldBytes = 0;

  constructor(context: CallContext) {
    this.#context = context;
    this.path = context.route.json.path;
    this.metadata = context.metadata;
    this.peer = context.peer;
    this.deadlineMs = context.deadlineMs;
    const onDeadline = (refusal: Refusal) => this.#endWith(refusal);
    this.callEnd = new CallEnd(context, { call: this, onDeadline });
  }

  get cancelled(): boolean {
    return this.callEnd.isCancelled;
  }

  get defersLarge(): boolean {
    return this.#context.longJson.isShort;
  }

  /**
   * Limits a response's first chunk, which stays in memory as long as a stalled client doesn't read
   * it.
   */
  get allowanceBytes(): number {
    const { streamedResponses, limits } = this.#context;
    const hasSlack = streamedResponses.size <= limits.slackStreamedResponsesMax;
    return hasSlack ? limits.firstChunkBytesMax : limits.jsonStepBytes;
  }

  get wholeResponseBytesMax(): number {
    return this.#context.limits.wholeResponseBytesMax;
  }

  hold(bytes: number): void {
    this.#heldBytes = bytes;
  }

  respond(message: Uint8Array): void {
    this.respondParts([message]);
  }

  respondParts(parts: readonly MessagePart[]): void {
    const length = lengthOfParts(parts);
    if (this.refusesResponse(length) || this.callEnd.isOver) return;
    const { route, traffic, limits, longJson } = this.#context;
    const { output } = route.json;
    // The handler is done, so it needs no notice of a later cancellation.
    this.onCancel = undefined;
    if (length > limits.wholeResponseBytesMax) {
      this.respondInPieces(length).writePieces(parts);
      return;
    }
    traffic.sentBytes += length;
    route.method.observer?.sentBytes?.(this, length);
    if (length > limits.jsonPieceBytes) {
      const onMade = (json: readonly Buffer[]) => {
        this.#context.unread.written(this.#context.response, lengthOfParts(json));
        this.#send(json);
      };
      // Always a copy, which `respondCopy` relies on.
      longJson.add({ output, parts: [bytesOfParts(parts)], call: this, onMade });
      return;
    }
    const json = shortJson(output, wholeOfParts(parts), this);
    if (json !== undefined) this.#send([json]);
  }

  respondCopy(scratch: Uint8Array, length: number): void {
    this.respond(scratch.subarray(0, length));
  }

  respondSpliced(message: SplicedMessage): void {
    const head = message.head.subarray(0, message.headBytes);
    const body = message.body.subarray(message.bodyStart, message.bodyEnd);
    this.respond(Buffer.concat([head, body, message.tail]));
  }

  respondInPieces(length: number): ResponsePieces {
    if (this.callEnd.isOver) return this;
    const { route, response, streamedResponses } = this.#context;
    route.method.observer?.sentBytes?.(this, length);
    // Not for a whole response, which may wait for the memory that it would count against.
    this.#context.unread.hold(response, this.#heldBytes + Math.min(length, PART_BYTES));
    const streamed = new StreamedJson(this.#context, {
      call: this,
      messageBytes: length,
      send: (json, { isFirst, isLast }) => {
        if (isFirst) response.writeHead(200, { ...JSON_TYPE, ...CALL_HEADERS });
        if (!isLast) return response.write(json);
        this.callEnd.finish(Status.OK);
        response.end(json);
        return true;
      },
      onDrain: () => this.onDrain?.(),
    });
    this.#streamed = streamed;
    streamedResponses.add(this);
    response.on("drain", () => streamed.resume());
    return this;
  }

  writePieces(parts: readonly MessagePart[]): boolean {
    this.#streamed?.write(parts);
    return false;
  }

  /** The response ends by itself, after the last byte of the announced length. */
  end(): void {}

  fail(code: StatusCode, message: string): void {
    if (this.callEnd.finish(code, message)) this.#endWith({ code, message });
  }

  /** Like `fail`, but also notifies the handler. */
  abort(refusal: Refusal): void {
    if (this.callEnd.cancel(refusal.code, refusal.message)) this.#endWith(refusal);
  }

  /** Only a range is refused: after a write, status 429 would suggest that nothing was written. */
  refusesResponse(length: number): boolean {
    const { responseBytesMax } = this.#context.limits;
    if (length <= responseBytesMax || this.path !== RANGE) return false;
    this.fail(Status.RESOURCE_EXHAUSTED, tooLongText(length, responseBytesMax));
    return true;
  }

  #endWith(refusal: Refusal): void {
    const { response } = this.#context;
    if (this.#streamed?.hasBegun) response.destroy();
    else respondRefusal(response, refusal);
  }

  #send(json: readonly (string | Buffer)[]): void {
    this.callEnd.finish(Status.OK);
    respondJson(this.#context.response, json);
  }
}
