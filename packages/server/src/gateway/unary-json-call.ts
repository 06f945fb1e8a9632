import {
  type MessagePart,
  type Metadata,
  type Peer,
  type SplicedMessage,
  Status,
  type StatusCode,
  type UnaryCall,
} from "@kvorum/grpc";
import type { CallContext } from "./call-context.js";
import { CallEnd } from "./call-end.js";
import { bytesOfParts, lengthOfParts, tooLongText, wholeOfParts } from "./message-parts.js";
import type { Refusal } from "./refusal.js";
import { respondJson, respondRefusal } from "./reply.js";
import { shortJson } from "./short-json.js";

/** A unary call whose answer becomes the JSON body of a response. */
export class UnaryJsonCall implements UnaryCall {
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: Peer;
  readonly deadlineMs: number;
  readonly callEnd: CallEnd;
  onCancel: (() => void) | undefined = undefined;
  startMs = 0;
  state: unknown = undefined;
  readonly #context: CallContext;

  constructor(context: CallContext) {
    this.#context = context;
    this.path = context.route.json.path;
    this.metadata = context.metadata;
    this.peer = context.peer;
    this.deadlineMs = context.deadlineMs;
    const onDeadline = (refusal: Refusal) => respondRefusal(context.response, refusal);
    this.callEnd = new CallEnd(context, { call: this, onDeadline });
  }

  get cancelled(): boolean {
    return this.callEnd.isCancelled;
  }

  get defersLarge(): boolean {
    return this.#context.longJson.isShort;
  }

  respond(message: Uint8Array): void {
    this.respondParts([message]);
  }

  respondParts(parts: readonly MessagePart[]): void {
    const length = lengthOfParts(parts);
    if (this.refusesReply(length) || this.callEnd.isOver) return;
    const { route, traffic, limits, longJson } = this.#context;
    const { output } = route.json;
    traffic.sentBytes += length;
    // The handler is done, whatever becomes of the call.
    this.onCancel = undefined;
    const onMade = (json: readonly (string | Buffer)[]) => this.#send(json);
    if (length > limits.jsonPieceBytes) {
      // Always a copy, which `respondCopy` relies on.
      longJson.add({ output, parts: [bytesOfParts(parts)], call: this, onMade });
      return;
    }
    const json = shortJson(output, wholeOfParts(parts), this);
    if (json !== undefined) onMade([json]);
  }

  respondCopy(scratch: Uint8Array, length: number): void {
    this.respond(scratch.subarray(0, length));
  }

  respondSpliced(message: SplicedMessage): void {
    const head = message.head.subarray(0, message.headBytes);
    const body = message.body.subarray(message.bodyStart, message.bodyEnd);
    this.respond(Buffer.concat([head, body, message.tail]));
  }

  fail(code: StatusCode, message: string): void {
    if (this.callEnd.finish(code)) respondRefusal(this.#context.response, { code, message });
  }

  abort({ code, message }: Refusal): void {
    this.fail(code, message);
  }

  refusesReply(length: number): boolean {
    const { replyBytesMax } = this.#context.limits;
    if (length <= replyBytesMax) return false;
    this.fail(Status.RESOURCE_EXHAUSTED, tooLongText(length, replyBytesMax));
    return true;
  }

  #send(json: readonly (string | Buffer)[]): void {
    this.callEnd.finish(Status.OK);
    respondJson(this.#context.response, json);
  }
}
