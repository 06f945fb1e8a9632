import { JsonEncoder } from "@kvorum/api";
import { Fifo } from "@kvorum/base";
import type { MessagePart } from "@kvorum/grpc";
import type { CallContext } from "./call-context.ts";
import type { LongMessage } from "./long-json.ts";
import { lengthOfParts } from "./message-parts.ts";

/** Whether a part begins the text, and whether it ends it. */
export interface JsonPosition {
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

export interface StreamedJsonOptions {
  readonly call: LongMessage["call"];
  /** Length of the whole encoded message. */
  readonly messageBytes: number;
  /** Sends the next part of the JSON. @returns false to pause until `resume` */
  readonly send: (json: Buffer, position: JsonPosition) => boolean;
  /** Everything that was written has been sent. Also called after the last part. */
  readonly onDrain: () => void;
}

/**
 * Converts one message to JSON with backpressure from its client, so that memory does not grow with
 * its length. Each step queues in `LongJson` by itself: a client that stops reading delays nobody.
 */
export class StreamedJson {
  readonly #context: CallContext;
  readonly #options: StreamedJsonOptions;
  readonly #encoder: JsonEncoder;
  readonly #parts = new Fifo<MessagePart>();
  /** Bytes of the first part that are converted already. */
  #partOffset = 0;
  #queuedBytes = 0;
  #sentBytes = 0;
  #state: "idle" | "converting" | "paused" = "idle";

  constructor(context: CallContext, options: StreamedJsonOptions) {
    this.#context = context;
    this.#options = options;
    const { messageBytes } = options;
    const pieceBytes = context.limits.jsonPieceBytes;
    this.#encoder = new JsonEncoder(context.route.json.output, { messageBytes, pieceBytes });
    context.traffic.sentBytes += messageBytes;
  }

  /** True once part of the JSON was sent, so that an error can no longer be sent instead. */
  get hasBegun(): boolean {
    return this.#sentBytes > 0;
  }

  /** Queues the next bytes of the message, which must not change. Wait for `onDrain` afterwards. */
  write(parts: readonly MessagePart[]): void {
    for (const part of parts) if (part.length > 0) this.#parts.push(part);
    this.#queuedBytes += lengthOfParts(parts);
    if (this.#state === "idle") this.#step();
  }

  /** The client has read what was sent. */
  resume(): void {
    if (this.#state === "paused") this.#continue();
  }

  #continue(): void {
    this.#state = "idle";
    if (this.#queuedBytes > 0) this.#step();
    else this.#options.onDrain();
  }

  #step(): void {
    const { longJson, limits, route, unread, response } = this.#context;
    const { call, send, messageBytes } = this.#options;
    const stepBytes = Math.min(this.#queuedBytes, limits.jsonStepBytes);
    this.#state = "converting";
    longJson.addTexts({
      call,
      texts: this.#textsOf(stepBytes),
      messageBytes: stepBytes,
      isStreamed: route.json.givesStream,
      onMade: (pieces) => {
        const isFirst = !this.hasBegun;
        this.#queuedBytes -= stepBytes;
        this.#sentBytes += stepBytes;
        const isLast = this.#sentBytes === messageBytes;
        unread.written(response, lengthOfParts(pieces));
        if (send(Buffer.concat(pieces), { isFirst, isLast }) || isLast) this.#continue();
        else this.#state = "paused";
      },
    });
  }

  *#textsOf(stepBytes: number): Generator<string, void> {
    const { jsonPieceBytes } = this.#context.limits;
    for (let left = stepBytes; left > 0;) {
      const bytes = this.#take(Math.min(left, jsonPieceBytes));
      left -= bytes.length;
      yield this.#encoder.push(bytes);
    }
  }

  /** The next bytes of the first part. */
  #take(bytesMax: number): Uint8Array {
    const part = this.#parts.first!;
    const start = this.#partOffset;
    const count = Math.min(bytesMax, part.length - start);
    this.#partOffset = (start + count) % part.length;
    if (this.#partOffset === 0) this.#parts.shift();
    if (part instanceof Uint8Array) return part.subarray(start, start + count);
    const bytes = Buffer.allocUnsafe(count);
    part.copyNext(bytes, 0, count);
    return bytes;
  }
}
