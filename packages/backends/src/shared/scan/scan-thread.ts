import { freeMemory } from "@kvorum/base";
import type { FastBatch } from "../../port/fast-paths.ts";
import type { PagesLayout, PagesMemory, PagesRequest } from "../../port/packed-formats.ts";
import type { Bucket, ScanRange } from "../../port/port.ts";
import { receivedError, type SentError } from "../errors/sent-error.ts";
import { SCAN_PREFETCH_BATCHES } from "../limits.ts";
import type { EngineThread } from "../thread/engine-thread.ts";
import { PackedBatch } from "./packed-batch.ts";
import type { ScanRequest, ScanResponse, StreamFormat, ViewRequest } from "./scan-messages.ts";

/**
 * Runs scans in a thread whose script calls `serveScans`. That thread reads, verifies and packs the
 * records, and transfers the batches without a copy. So a scan of a million records leaves the event
 * loop free, and the consumer works in parallel with the reading.
 */
export class ScanThread {
  readonly thread: EngineThread;
  readonly #scans = new Map<number, RunningScan<unknown>>();
  /** The last scan, if it was abandoned. Buffers that it still gets back go to the next scan. */
  #abandoned: RunningScan<unknown> | undefined;
  #nextId = 1;

  constructor(thread: EngineThread) {
    this.thread = thread;
    thread.listen({
      onMessage: (message) => this.#receive(message as ScanResponse),
      onExit: ({ code, message }) => {
        for (const scan of this.#scans.values()) scan.fail({ code, message });
      },
    });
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
    await this.#ask({ kind: "closeView", view }).catch((error: unknown) => {
      // A thread that is gone holds no view.
      if (!this.thread.isGone) throw error;
    });
  }

  /**
   * Prefetches batches only once the reader asks for a second one. Otherwise a reader that wants
   * just the first would pay for three more.
   */
  async *scan(view: number, bucket: Bucket, range: ScanRange): AsyncGenerator<FastBatch> {
    this.thread.check();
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
    this.thread.check();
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
    this.thread.check();
    const scan = this.#nextId++;
    this.#send({ ...format, scan, view });
    yield* this.#run(scan, new RunningScan<Buffer>(view, memory));
  }

  async *#run<Part>(scan: number, running: RunningScan<Part>): AsyncGenerator<Part, void> {
    this.#scans.set(scan, running as RunningScan<unknown>);
    this.thread.hold();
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
      this.thread.release();
    }
  }

  #more(scan: number, running: RunningScan<unknown>, batches: number): void {
    if (running.ended) return;
    const memory = [...running.takeSpare(), ...(this.#abandoned?.takeSpare() ?? [])];
    this.#send({ kind: "more", scan, batches, memory }, memory);
  }

  #send(request: ScanRequest, transfer?: ArrayBuffer[]): void {
    this.thread.post(request, transfer);
  }

  #ask(request: ViewRequest): Promise<unknown> {
    return this.thread.ask(request);
  }

  #receive(response: ScanResponse): void {
    switch (response.kind) {
      case "batch": {
        const { count, bytes, bounds } = response;
        const scan = this.#scans.get(response.scan);
        scan?.add(
          new PackedBatch({
            count,
            bytes: Buffer.from(bytes),
            bounds: new Uint32Array(bounds),
            recycle: () => scan.giveBack(bytes),
          }),
        );
        break;
      }
      case "chunk":
        this.#scans.get(response.scan)?.add(Buffer.from(response.bytes, 0, response.length));
        break;
      case "end":
        this.#scans.get(response.scan)?.end(response.error, response.layout);
        break;
    }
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
