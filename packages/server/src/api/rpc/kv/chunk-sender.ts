import { type Clock, turn } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";
import type { RangeChunk } from "@kvorum/mvcc";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import type { Pace } from "../response/pace.ts";
import type { Responder } from "../response/responder.ts";

type Chunks = Generator<RangeChunk, void, void>;

export interface ChunkSenderOptions {
  /** Schedules the read of the next chunk; see `TimeBudget`. */
  readonly clock: Pick<Clock, "soon">;
  readonly readQueue: WorkQueue;
  readonly responder: Pick<Responder, "sendChunk">;
  readonly pace: Pace;
  /** Starts the read. Called again if the read turns out to be long and has to wait for a slot. */
  readonly open: () => Chunks;
}

/**
 * Sends the chunks of one RangeStream. Each chunk goes through the work queue of all reads, so that
 * many streams don't block the event loop. A stream holds a slot for long reads only until its
 * first message, for example while it sorts. It never holds one while it waits for its client. It
 * ignores the connection's backpressure, since the client may be waiting for this very stream.
 */
export class ChunkSender {
  readonly #call: StreamCall;
  readonly #options: ChunkSenderOptions;
  #chunks: Chunks | undefined;
  #isComplete = false;
  #drained: Promise<void> | undefined;

  constructor(call: StreamCall, options: ChunkSenderOptions) {
    this.#call = call;
    this.#options = options;
  }

  /**
   * @returns false if the call was over before the last chunk; the caller ends the call
   * @throws errors of `open` and of its chunks
   */
  async run(): Promise<boolean> {
    const call = this.#call;
    const { readQueue, pace } = this.#options;
    try {
      await pace.until(readQueue.runShortFirst(call, (isTrial) => this.#begin(isTrial)));
      while (!this.#isComplete && !pace.isOver) {
        await Promise.all([this.#drained, turn(this.#options.clock)]);
        await pace.until(readQueue.runShortFirst(call, () => void this.#step()));
      }
      return this.#isComplete;
    } finally {
      // Unpins the chunks' revision.
      this.#chunks?.return();
    }
  }

  #begin(isTrial: boolean): void | Promise<void> {
    this.#chunks = this.#options.open();
    if (this.#step()) return;
    if (!isTrial) return this.#gather();
    this.#chunks.return();
    return Promise.resolve();
  }

  async #gather(): Promise<void> {
    do await turn(this.#options.clock);
    while (!this.#step());
  }

  /**
   * Reads a chunk and sends it.
   * @returns false if the read needs more time slices to produce a message
   */
  #step(): boolean {
    const { responder, pace } = this.#options;
    this.#drained = undefined;
    if (pace.isOver) return true;
    const chunk = this.#chunks!.next().value!;
    const { kvs, last, isPutOff } = chunk;
    if (isPutOff) {
      this.#drained = pace.drained();
      return true;
    }
    if (kvs === undefined && last === undefined) return false;
    this.#isComplete = last !== undefined;
    // Register for the drain now: the queue may drain before `run` continues.
    if (!responder.sendChunk(this.#call, chunk)) this.#drained = pace.drained();
    return true;
  }
}
