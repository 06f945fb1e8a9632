import type { MessagePort } from "node:worker_threads";
import type { PackedRecords, PagesLayout, SentFile } from "../../port/packed-formats.ts";
import type { Bucket, ScanRange } from "../../port/port.ts";
import { type SentError, sentError } from "../errors/sent-error.ts";
import { type Request, respond } from "../thread/messages.ts";
import { BatchMemory } from "./batch-memory.ts";
import type { ScanRequest, ScanResponse, ViewRequest } from "./scan-messages.ts";

/** A view inside the scan thread. What it throws reaches the reader of the scan. */
export interface ServedView {
  /**
   * The batches. Each has its own buffer, which is transferred to the reader.
   * @param memory buffers that readers have returned
   */
  scan(bucket: Bucket, range: ScanRange, memory: BatchMemory): Batches;
  /** Only for engines with a `fileForm`. Each file is verified before it is handed out. */
  files?(): Iterable<SentFile>;
  close(): void | Promise<void>;
}

type Batches = Iterator<PackedRecords, void> | AsyncIterator<PackedRecords, void>;

/** A scan whose parts are produced on demand. */
export interface ServedScan {
  readonly view: number;
  readonly parts: Batches | AsyncIterator<Buffer, PagesLayout> | AsyncIterator<Buffer, void>;
  /** Takes back the buffers of earlier parts. */
  giveBack(memory: readonly ArrayBuffer[]): void;
}

export interface ScanServerOptions {
  /** The path to name in errors. */
  readonly file: string;
  /** Encodes a view as a snapshot. The snapshot formats provide it, since they build on scans. */
  readonly chunksOf: (from: ServedView, request: ChunksRequest) => ServedScan;
}

/** The thread's side of `ScanThread`: serves its requests from the views that `open` makes. */
export function serveScans(port: MessagePort, options: ScanServerOptions, open: OpenView): void {
  const server = new ScanServer(port, options, open);
  port.on("message", (request: ScanRequest | Request<ViewRequest>) => server.take(request));
}

type OpenView = (parameters: unknown) => ServedView | Promise<ServedView>;

class ScanServer {
  readonly #port: MessagePort;
  readonly #file: string;
  readonly #chunksOf: ScanServerOptions["chunksOf"];
  readonly #open: OpenView;
  readonly #views = new Map<number, ServedView>();
  readonly #scans = new Map<number, ServedScan>();

  constructor(port: MessagePort, { file, chunksOf }: ScanServerOptions, open: OpenView) {
    this.#port = port;
    this.#file = file;
    this.#chunksOf = chunksOf;
    this.#open = open;
  }

  take(request: ScanRequest | Request<ViewRequest>): void {
    switch (request.kind) {
      case "view":
        void respond(this.#port, { id: request.id, file: this.#file }, async () => {
          this.#views.set(request.view, await this.#open(request.parameters));
        });
        break;
      case "closeView":
        void respond(this.#port, { id: request.id, file: this.#file }, () =>
          this.#close(request.view),
        );
        break;
      case "scan":
      case "pages":
      case "blocks":
      case "files":
        this.#begin(request);
        break;
      case "more":
        this.#scans.get(request.scan)?.giveBack(request.memory);
        for (let i = 0; i < request.batches; i++) void this.#produce(request.scan);
        break;
      case "stop":
        void this.#scans.get(request.scan)?.parts.return?.();
        this.#scans.delete(request.scan);
        break;
    }
  }

  async #close(id: number): Promise<void> {
    for (const [scan, { view }] of this.#scans) if (view === id) this.#scans.delete(scan);
    const view = this.#views.get(id);
    this.#views.delete(id);
    await view?.close();
  }

  #begin(request: RequestOf<"scan"> | ChunksRequest): void {
    const { scan, view } = request;
    const from = this.#views.get(view);
    if (from === undefined) {
      this.#end(scan, { code: "CLOSED", message: `${this.#file}: the view is closed` });
      return;
    }
    this.#scans.set(
      scan,
      request.kind === "scan" ? scanOf(from, request) : this.#chunksOf(from, request),
    );
    void this.#produce(scan);
  }

  /** Calls may overlap; an asynchronous generator then serves them in their order. */
  async #produce(scan: number): Promise<void> {
    const served = this.#scans.get(scan);
    if (served === undefined) return;
    try {
      const next = await served.parts.next();
      // The reader has abandoned the scan, or its end was already sent.
      if (!this.#scans.has(scan)) return;
      if (next.done) this.#end(scan, undefined, next.value ?? undefined);
      else this.#sendPart(scan, next.value);
    } catch (error) {
      if (this.#scans.has(scan)) this.#end(scan, sentError(error, this.#file));
    }
  }

  #end(scan: number, error?: SentError, layout?: PagesLayout): void {
    this.#scans.delete(scan);
    this.#send({ kind: "end", scan, error, layout });
  }

  #sendPart(scan: number, part: PackedRecords | Buffer): void {
    if (Buffer.isBuffer(part)) {
      const bytes = part.buffer as ArrayBuffer;
      this.#send({ kind: "chunk", scan, bytes, length: part.length }, [bytes]);
      return;
    }
    const bytes = part.bytes.buffer as ArrayBuffer;
    const bounds = part.bounds.buffer as ArrayBuffer;
    this.#send({ kind: "batch", scan, count: part.count, bytes, bounds }, [bytes, bounds]);
  }

  #send(response: ScanResponse, transfer: ArrayBuffer[] = []): void {
    this.#port.postMessage(response, transfer);
  }
}

type RequestOf<Kind> = Extract<ScanRequest, { readonly kind: Kind }>;
export type ChunksRequest = RequestOf<"pages" | "blocks" | "files">;

function scanOf(from: ServedView, { view, bucket, start, end }: RequestOf<"scan">): ServedScan {
  const memory = new BatchMemory();
  const parts = from.scan(bucket, { start, end }, memory);
  return { view, parts, giveBack: (spare) => memory.give(spare) };
}
