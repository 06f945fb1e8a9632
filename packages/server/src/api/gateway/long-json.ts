import { type JsonMethod, messageToJsonPieces } from "@kvorum/api";
import { type Clock, Fifo, TimeBudget } from "@kvorum/base";
import type { MessagePart, SendBufferState } from "@kvorum/grpc";
import type { GatewayLimits } from "./limits.ts";
import { lengthOfParts, wholeOfParts } from "./message-parts.ts";
import { malformedResponse, type Refusal } from "./refusal.ts";
import type { UnreadJson } from "./unread-json.ts";

/** A message to convert to JSON. */
export interface LongMessage {
  readonly output: JsonMethod["output"];
  /** Must not change. They are joined only when converted, since many watchers may share them. */
  readonly parts: readonly MessagePart[];
  readonly call: {
    readonly callEnd: { readonly isOver: boolean };
    abort(refusal: Refusal): void;
  };
  /** True if the message belongs to a stream, which must keep up with the writes. */
  readonly isStreamed?: boolean;
  /** Not called when the call has ended meanwhile. */
  readonly onMade: (pieces: readonly Buffer[]) => void;
}

/** A message, or part of one, that is converted as `texts` is iterated. */
export interface JsonTexts extends Pick<LongMessage, "call" | "onMade"> {
  readonly texts: Iterator<string, void>;
  readonly messageBytes: number;
  readonly isStreamed: boolean;
}

type Unread = Pick<UnreadJson, "isFull" | "isBackedUp">;

interface Job extends JsonTexts {
  readonly pieces: Buffer[];
}

/**
 * Converts long messages to JSON over several turns of the event loop, in order of arrival. Reads
 * are faster than this conversion and their responses would pile up, so they wait while `isShort`.
 * The conversion in turn waits while clients have too much JSON to read.
 */
export class LongJson implements SendBufferState {
  readonly #clock: Clock;
  readonly #limits: GatewayLimits;
  readonly #unread: Unread;
  readonly #jobs = new Fifo<Job>();
  readonly #onFree: (() => void)[] = [];
  readonly #timeSlice: TimeBudget;
  #streamedJobs = 0;
  #waitingBytes = 0;
  #isScheduled = false;

  constructor(clock: Clock, limits: GatewayLimits, unread: Unread) {
    this.#unread = unread;
    this.#clock = clock;
    this.#limits = limits;
    this.#timeSlice = new TimeBudget(clock);
  }

  get isShort(): boolean {
    return this.#unread.isFull || this.#waitingBytes > this.#limits.jsonWaitingBytesMax;
  }

  whenFree(callback: () => void): void {
    this.#onFree.push(callback);
  }

  add({ output, parts, call, onMade, isStreamed = false }: LongMessage): void {
    const texts = this.#textsOf(output, parts);
    this.addTexts({ call, onMade, texts, messageBytes: lengthOfParts(parts), isStreamed });
  }

  addTexts(texts: JsonTexts): void {
    this.#jobs.push({ ...texts, pieces: [] });
    if (texts.isStreamed) this.#streamedJobs++;
    this.#waitingBytes += texts.messageBytes;
    this.#schedule();
  }

  /** Clients may have read some of their JSON. */
  resume(): void {
    this.#schedule();
    if (!this.isShort) for (const callback of this.#onFree.splice(0)) callback();
  }

  *#textsOf(output: LongMessage["output"], parts: LongMessage["parts"]): Generator<string, void> {
    yield* messageToJsonPieces(output, wholeOfParts(parts), this.#limits.jsonPieceBytes);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#jobs.length === 0 || this.#mustWait(this.#jobs.first!)) return;
    this.#isScheduled = true;
    this.#timeSlice.soon(() => this.#turn());
  }

  #turn(): void {
    const startMs = this.#clock.nowMs();
    const { jsonTurnMs } = this.#limits;
    const isUrgent = this.#streamedJobs > 0 || this.isShort;
    const endMs = startMs + (isUrgent ? jsonTurnMs : Math.min(jsonTurnMs, this.#timeSlice.ms));
    do {
      const job = this.#jobs.first!;
      if (this.#mustWait(job)) break;
      if (convertChunk(job)) continue;
      this.#jobs.shift();
      if (job.isStreamed) this.#streamedJobs--;
      this.#waitingBytes -= job.messageBytes;
      if (!job.call.callEnd.isOver) job.onMade(job.pieces);
    } while (this.#jobs.length > 0 && this.#clock.nowMs() < endMs);
    this.#timeSlice.notePiece(startMs);
    this.#isScheduled = false;
    this.resume();
  }

  #mustWait(job: Job): boolean {
    return job.pieces.length === 0 && this.#unread.isBackedUp;
  }
}

/**
 * Converts the next chunk.
 * @returns false once the JSON is complete, or its call has ended
 */
function convertChunk({ call, texts, pieces }: Job): boolean {
  if (call.callEnd.isOver) return false;
  try {
    const { done, value } = texts.next();
    if (!done && value !== "") pieces.push(Buffer.from(value));
    return !done;
  } catch (error) {
    call.abort(malformedResponse(error));
    return false;
  }
}
