import { type JsonMethod, messageToJsonPieces } from "@kvorum/api";
import { type Clock, Fifo } from "@kvorum/base";
import type { ConnectionRoom, MessagePart } from "@kvorum/grpc";
import type { GatewayLimits } from "./limits.js";
import { bytesOfParts, lengthOfParts } from "./message-parts.js";
import { malformedAnswer, type Refusal } from "./refusal.js";

/** A message that is to become JSON. */
export interface LongMessage {
  readonly output: JsonMethod["output"];
  /** Must not change. They are joined only in their turn, since many watchers may share them. */
  readonly parts: readonly MessagePart[];
  readonly call: {
    readonly callEnd: { readonly isOver: boolean };
    abort(refusal: Refusal): void;
  };
  /** Not called when the call has ended meanwhile. */
  readonly onMade: (pieces: readonly Buffer[]) => void;
}

interface Job extends Pick<LongMessage, "call" | "onMade"> {
  readonly texts: Iterator<string, void>;
  readonly pieces: Buffer[];
  readonly messageBytes: number;
}

/**
 * Converts long messages to JSON over several turns of the event loop, in order of arrival. Reads
 * are faster than this conversion and their replies would pile up, so they wait while `isShort`.
 */
export class LongJson implements ConnectionRoom {
  readonly #clock: Clock;
  readonly #limits: GatewayLimits;
  readonly #jobs = new Fifo<Job>();
  readonly #onFree: (() => void)[] = [];
  #waitingBytes = 0;
  #isScheduled = false;

  constructor(clock: Clock, limits: GatewayLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  get isShort(): boolean {
    return this.#waitingBytes > this.#limits.jsonWaitingBytesMax;
  }

  whenFree(callback: () => void): void {
    this.#onFree.push(callback);
  }

  add({ output, parts, call, onMade }: LongMessage): void {
    const messageBytes = lengthOfParts(parts);
    this.#jobs.push({
      call,
      onMade,
      texts: this.#textsOf(output, parts),
      pieces: [],
      messageBytes,
    });
    this.#waitingBytes += messageBytes;
    this.#schedule();
  }

  *#textsOf(output: LongMessage["output"], parts: LongMessage["parts"]): Generator<string, void> {
    const [first] = parts;
    const message = parts.length === 1 && first instanceof Uint8Array ? first : bytesOfParts(parts);
    yield* messageToJsonPieces(output, message, this.#limits.jsonPieceBytes);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#jobs.length === 0) return;
    this.#isScheduled = true;
    this.#clock.soon(() => this.#turn());
  }

  #turn(): void {
    const endMs = this.#clock.nowMs() + this.#limits.jsonTurnMs;
    do {
      const job = this.#jobs.first!;
      if (addPiece(job)) continue;
      this.#jobs.shift();
      this.#waitingBytes -= job.messageBytes;
      if (!job.call.callEnd.isOver) job.onMade(job.pieces);
    } while (this.#jobs.length > 0 && this.#clock.nowMs() < endMs);
    this.#isScheduled = false;
    this.#schedule();
    if (!this.isShort) for (const callback of this.#onFree.splice(0)) callback();
  }
}

/** @returns false once the JSON is whole, or its call is over */
function addPiece({ call, texts, pieces }: Job): boolean {
  if (call.callEnd.isOver) return false;
  try {
    const { done, value } = texts.next();
    if (!done && value !== "") pieces.push(Buffer.from(value));
    return !done;
  } catch (error) {
    call.abort(malformedAnswer(error));
    return false;
  }
}
