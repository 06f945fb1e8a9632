import type { Clock } from "@kvorum/base";
import type { Upload, UploadBudget, Uploader } from "@kvorum/grpc";
import type { Waiter, WorkQueue } from "../../shared/admission/work-queue.ts";
import type { HttpRequest } from "../../shared/http/handler.ts";
import type { GatewayLimits } from "./limits.ts";

/** What a body waits for. All requests of a gateway share the work queue and the upload budget. */
export interface BodyPace {
  readonly clock: Clock;
  readonly call: Waiter;
  readonly workQueue: WorkQueue;
  /** Absent for a stream of messages, whose body may never end. */
  readonly uploadBudget: UploadBudget | undefined;
  readonly limits: Pick<GatewayLimits, "lightChunkBytes" | "largeBodyBytes" | "unknownBodyBytes">;
}

/** Consumes a body, and may keep its chunks. Its functions must not throw. */
export interface BodySink {
  /** The most bytes of a body that the sink keeps. */
  readonly bytesMax: number;
  onChunk(chunk: Buffer): void;
  onEnd(): void;
}

/**
 * Applies backpressure to a request's body. Node would deliver the bodies of all connections in one
 * turn of the event loop. Here long chunks wait in the work queue, and a large body waits for the
 * upload budget. The request is paused meanwhile, so the remainder stays with the client.
 */
export class PacedBody implements Uploader {
  readonly #request: HttpRequest;
  readonly #pace: BodyPace;
  readonly #sink: BodySink;
  /** The chunk that waits. A paused request delivers no other, but may still end. */
  #chunk: Buffer | undefined;
  #bytes = 0;
  #upload: Upload | undefined;
  #state: "reading" | "awaitsBudget" | "awaitsTurn" | "closed" = "reading";
  #hasEnded = false;
  #hasWaited = false;

  constructor(request: HttpRequest, pace: BodyPace, sink: BodySink) {
    this.#request = request;
    this.#pace = pace;
    this.#sink = sink;
    request.on("data", (chunk: Buffer) => this.#onChunk(chunk));
    request.on("end", () => {
      this.#hasEnded = true;
      if (this.#state === "reading") this.#end();
    });
    // The response reports a broken connection.
    request.on("error", () => {});
  }

  /** Call when the call has ended. Releases its budget, and discards the rest of the body. */
  close(): void {
    const { uploadBudget } = this.#pace;
    const { isReady } = this;
    this.#state = "closed";
    this.#chunk = undefined;
    if (isReady) {
      uploadBudget!.countWaiting(-1);
      uploadBudget!.update(this);
    } else if (this.#upload !== undefined) uploadBudget!.leave(this.#upload);
    this.#request.resume();
  }

  // True while the body waits for the upload budget. `UploadBudget` reads this.

  get isReady(): boolean {
    return this.#state === "awaitsBudget";
  }

  admitFirst(): void {
    const uploadBudget = this.#pace.uploadBudget!;
    uploadBudget.countWaiting(-1);
    uploadBudget.enter(this.#upload!);
    this.#state = "awaitsTurn";
    // Deferred, because the sink may end the call while `UploadBudget` is still admitting.
    queueMicrotask(() => this.#queueDelivery());
  }

  #onChunk(chunk: Buffer): void {
    if (this.#state === "closed") return;
    const { uploadBudget, limits } = this.#pace;
    this.#bytes += chunk.length;
    const needsBudget =
      uploadBudget !== undefined &&
      this.#upload === undefined &&
      this.#bytes > limits.largeBodyBytes;
    if (!needsBudget && this.#isLight(chunk)) {
      this.#sink.onChunk(chunk);
      return;
    }
    this.#chunk = chunk;
    this.#awaitClient(false);
    this.#request.pause();
    this.#state = needsBudget ? "awaitsBudget" : "awaitsTurn";
    if (needsBudget) this.#requestBudget(uploadBudget);
    else this.#queueDelivery();
  }

  /** Whether a chunk may skip the queue. A long body's last chunk may not: it converts the body. */
  #isLight(chunk: Buffer): boolean {
    const { uploadBudget, limits } = this.#pace;
    return (uploadBudget === undefined ? chunk.length : this.#bytes) < limits.lightChunkBytes;
  }

  #requestBudget(uploadBudget: UploadBudget): void {
    const declared = Number(this.#request.headers["content-length"]);
    const bytes = Math.min(declared || this.#pace.limits.unknownBodyBytes, this.#sink.bytesMax);
    this.#upload = { owner: this, bytes, silentSteps: undefined };
    this.#hasWaited = uploadBudget.isFull;
    uploadBudget.countWaiting(1);
    uploadBudget.update(this);
  }

  #queueDelivery(): void {
    void this.#pace.workQueue.run(this.#pace.call, () => {
      const chunk = this.#chunk;
      if (chunk === undefined) return;
      this.#chunk = undefined;
      this.#state = "reading";
      this.#sink.onChunk(chunk);
      this.#awaitClient(true);
      if (this.#hasEnded) this.#end();
      else this.#request.resume();
    });
  }

  #awaitClient(isAwaited: boolean): void {
    if (this.#upload !== undefined) this.#upload.silentSteps = isAwaited ? 0 : undefined;
  }

  /**
   * If a client gave up while its body waited, its connection closes right after the body. So the
   * socket is polled once more, and its closing then cancels the call.
   */
  #end(): void {
    this.#awaitClient(false);
    const { clock } = this.#pace;
    const endIfConnected = (): void => {
      if (this.#request.socket.readable) this.#sink.onEnd();
    };
    if (this.#hasWaited) clock.soon(() => clock.soon(endIfConnected));
    else this.#sink.onEnd();
  }
}
