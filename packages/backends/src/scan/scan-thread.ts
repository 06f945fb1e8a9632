import type { Worker } from "node:worker_threads";
import { freeMemory } from "@kvorum/base";
import { onThreadMessage, startThread } from "@kvorum/base/node";
import { receivedError, type SentError } from "../errors/sent-error.js";
import type { FastBatch } from "../fast-paths.js";
import { SCAN_PREFETCH_BATCHES, THREAD_RESOURCE_LIMITS } from "../limits.js";
import type { PagesLayout, PagesMemory, PagesRequest } from "../packed-formats.js";
import { BackendError, type Bucket, type ScanRange } from "../port.js";
import { PackedBatch } from "./packed-batch.js";
import type { ScanAnswer, ScanRequest, StreamFormat } from "./scan-messages.js";

export interface ScanThreadOptions {
  /** The built script, which calls `serveScans`. */
  readonly script: URL;
  readonly workerData: unknown;
  /** The path to name in errors. */
  readonly file: string;
  /** The script reuses the batch buffers that are sent back; otherwise the GC frees them here. */
  readonly reusesMemory?: boolean;
  /** Receives messages of the script that don't belong to scans. */
  readonly onOther?: (message: unknown) => void;
  /** Called when the thread ends by itself. */
  readonly onGone?: (error: BackendError) => void;
}

/**
 * Runs scans in a worker thread, which reads, verifies and packs the records. Batches are
 * transferred to this thread without a copy. So a scan of a million records leaves the event loop
 * free, and the consumer works in parallel with the reading.
 */
export class ScanThread {
  readonly #options: ScanThreadOptions;
  readonly #worker: Worker;
  readonly #views = new Map<number, (error: SentError | undefined) => void>();
  readonly #scans = new Map<number, RunningScan<unknown>>();
  /** The last scan, if it was abandoned. Buffers that it still gets back go to the next scan. */
  #abandoned: RunningScan<unknown> | undefined;
  #nextId = 1;
  #gone: BackendError | undefined;
  #references = 0;

  constructor(options: ScanThreadOptions) {
    const { script, workerData } = options;
    this.#options = options;
    this.#worker = startThread(script, { workerData, resourceLimits: THREAD_RESOURCE_LIMITS });
    onThreadMessage(this.#worker, (answer: ScanAnswer) => this.#receive(answer));
    this.#worker.on("error", (error) => this.#end(error));
    this.#worker.on("exit", () => this.#end(undefined));
    // Only work in flight keeps the process alive.
    this.#worker.unref();
  }

  /** Nothing is in flight; views may be open. */
  get isIdle(): boolean {
    return this.#references === 0;
  }

  /** The thread was closed, or failed (say, for lack of descriptors); a new one may work. */
  get isGone(): boolean {
    return this.#gone !== undefined;
  }

  /** Keeps the process alive until `work` of the thread has settled. */
  async held<T>(work: Promise<T>): Promise<T> {
    this.#hold();
    try {
      return await work;
    } finally {
      this.#release();
    }
  }

  /** Opens a view in the thread and resolves with its number when it is frozen. */
  async openView(parameters: unknown): Promise<number> {
    const view = this.#nextId++;
    await this.#ask({ kind: "view", view, parameters });
    return view;
  }

  async closeView(view: number): Promise<void> {
    for (const scan of this.#scans.values()) {
      if (scan.view === view) scan.fail({ code: "CLOSED", message: "the view is closed" });
    }
    if (this.#gone === undefined) await this.#ask({ kind: "close", view });
  }

  /**
   * Prefetches batches only once the reader asks for a second one. Otherwise a reader that wants
   * just the first would pay for three more.
   */
  async *scan(view: number, bucket: Bucket, range: ScanRange): AsyncGenerator<FastBatch> {
    if (this.#gone !== undefined) throw this.#gone;
    const scan = this.#nextId++;
    const running = new RunningScan<PackedBatch>(view);
    const { start, end } = range;
    this.#send({ kind: "scan", scan, view, bucket, start, end });
    try {
      yield* this.#run(scan, running);
    } finally {
      // Batches that waited for a slow reader would otherwise be freed only by a full GC.
      for (const unread of running.takeUnread()) unread.packed.recycle?.();
    }
  }

  /** Builds pages in the thread, prefetched like batches. */
  async *pages(
    view: number,
    { pageSize, rootPage, memory, expected }: PagesRequest,
  ): AsyncGenerator<Buffer, PagesLayout> {
    if (this.#gone !== undefined) throw this.#gone;
    const scan = this.#nextId++;
    const running = new RunningScan<Buffer>(view, memory);
    this.#send({ kind: "pages", scan, view, pageSize, rootPage, expected });
    yield* this.#run(scan, running);
    return running.layout!;
  }

  /** Builds a record stream or a file stream in the thread, prefetched like batches. */
  async *stream(
    view: number,
    format: StreamFormat,
    memory: PagesMemory,
  ): AsyncGenerator<Buffer, void> {
    if (this.#gone !== undefined) throw this.#gone;
    const scan = this.#nextId++;
    this.#send({ ...format, scan, view });
    yield* this.#run(scan, new RunningScan<Buffer>(view, memory));
  }

  async *#run<Part>(scan: number, running: RunningScan<Part>): AsyncGenerator<Part, void> {
    this.#scans.set(scan, running as RunningScan<unknown>);
    this.#hold();
    try {
      for (let taken = 0; ; taken++) {
        if (taken === 1) this.#more(scan, running, SCAN_PREFETCH_BATCHES);
        const part = await running.next();
        if (part === undefined) return;
        // Request the next one before yielding, so that thread and consumer work in parallel.
        if (taken > 0) this.#more(scan, running, 1);
        yield part;
      }
    } finally {
      this.#scans.delete(scan);
      this.#abandoned = running.ended ? undefined : running;
      if (!running.ended) this.#send({ kind: "stop", scan });
      this.#release();
    }
  }

  async close(): Promise<void> {
    this.#gone ??= new BackendError("CLOSED", `${this.#options.file}: the store is closed`);
    await this.#worker.terminate();
  }

  /** Sends an engine-specific message; the answer goes to `onOther`. */
  post(message: unknown, transfer: ArrayBuffer[] = []): void {
    if (this.#gone !== undefined) throw this.#gone;
    this.#worker.postMessage(message, transfer);
  }

  #hold(): void {
    if (this.#references++ === 0) this.#worker.ref();
  }

  #release(): void {
    if (--this.#references === 0) this.#worker.unref();
  }

  #more(scan: number, running: RunningScan<unknown>, batches: number): void {
    if (running.ended) return;
    const memory = [...running.takeSpare(), ...(this.#abandoned?.takeSpare() ?? [])];
    this.#send({ kind: "more", scan, batches, memory }, memory);
  }

  #send(request: ScanRequest, transfer: ArrayBuffer[] = []): void {
    if (this.#gone === undefined) this.#worker.postMessage(request, transfer);
  }

  #ask(request: ScanRequest & { readonly view: number }): Promise<void> {
    if (this.#gone !== undefined) return Promise.reject(this.#gone);
    this.#hold();
    return new Promise<void>((resolve, reject) => {
      this.#views.set(request.view, (error) => {
        this.#release();
        if (error === undefined) resolve();
        else reject(receivedError(error));
      });
      this.#send(request);
    });
  }

  #receive(answer: ScanAnswer): void {
    switch (answer.kind) {
      case "view": {
        const finish = this.#views.get(answer.view);
        this.#views.delete(answer.view);
        finish?.(answer.error);
        break;
      }
      case "batch": {
        const { count, bytes, bounds } = answer;
        const scan = this.#scans.get(answer.scan);
        scan?.add(
          new PackedBatch({
            count,
            bytes: Buffer.from(bytes),
            bounds: new Uint32Array(bounds),
            recycle: this.#options.reusesMemory ? () => scan.giveBack(bytes) : undefined,
          }),
        );
        break;
      }
      case "chunk":
        this.#scans.get(answer.scan)?.add(Buffer.from(answer.bytes, 0, answer.length));
        break;
      case "end":
        this.#scans.get(answer.scan)?.end(answer.error, answer.layout);
        break;
      default:
        this.#options.onOther?.(answer);
    }
  }

  #end(cause: unknown): void {
    if (this.#gone === undefined) {
      const reason = cause instanceof Error ? cause.message : "it ended";
      const text = `${this.#options.file}: the scanning thread failed: ${reason}`;
      this.#gone = new BackendError("IO", text, { cause });
      this.#options.onGone?.(this.#gone);
    }
    const { code, message } = this.#gone;
    for (const finish of this.#views.values()) finish({ code, message });
    this.#views.clear();
    for (const scan of this.#scans.values()) scan.fail({ code, message });
  }
}

/** Queues the batches or pages that await the reader: at most `SCAN_PREFETCH_BATCHES`. */
class RunningScan<Part> {
  readonly view: number;
  /** The layout for the meta pages, set when a scan of pages ends. */
  layout: PagesLayout | undefined;
  readonly #memory: PagesMemory | undefined;
  #ready: Part[] = [];
  #error: SentError | undefined;
  #wake: (() => void) | undefined;
  #spare: ArrayBuffer[] = [];
  ended = false;

  /** @param memory the source of returned buffers, instead of `giveBack` */
  constructor(view: number, memory?: PagesMemory) {
    this.view = view;
    this.#memory = memory;
  }

  add(part: Part): void {
    if (this.ended) return;
    this.#ready.push(part);
    this.#wake?.();
  }

  /** Keeps a batch's buffer for the thread, or frees it if the scan has ended. */
  giveBack(memory: ArrayBuffer): void {
    if (this.ended) freeMemory(Buffer.from(memory));
    else this.#spare.push(memory);
  }

  takeUnread(): Part[] {
    return this.#ready.splice(0);
  }

  takeSpare(): ArrayBuffer[] {
    return this.#memory?.takeSpare() ?? this.#spare.splice(0);
  }

  end(error: SentError | undefined, layout?: PagesLayout): void {
    if (this.ended) return;
    this.ended = true;
    this.layout = layout;
    this.#error = error;
    this.#wake?.();
  }

  /** Fails the scan at once, dropping queued batches. */
  fail(error: SentError): void {
    this.#ready = [];
    this.ended = true;
    this.#error = error;
    this.#wake?.();
  }

  /** Undefined at the end. */
  async next(): Promise<Part | undefined> {
    while (this.#ready.length === 0 && !this.ended) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const part = this.#ready.shift();
    if (part !== undefined) return part;
    if (this.#error !== undefined) throw receivedError(this.#error);
    return undefined;
  }
}
