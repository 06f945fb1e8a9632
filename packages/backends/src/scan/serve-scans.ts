import type { MessagePort } from "node:worker_threads";
import { assert, REPAIR_MEMBER } from "@kvorum/base";
import { buildPages } from "../boltfile/build-pages.js";
import { ChunkMemory } from "../boltfile/chunk-memory.js";
import { verifiedScan } from "../digest/verified-scan.js";
import { type SentError, sentError } from "../errors/sent-error.js";
import { type SentFile, writePieces } from "../filestream/write-pieces.js";
import type { ExpectedRecords, PackedRecords, PagesLayout } from "../packed-formats.js";
import { BackendError, type Bucket, type ScanRange } from "../port.js";
import { allowsSealed } from "../recordstream/codings.js";
import { writeBlocks } from "../recordstream/write-blocks.js";
import { type Request, respond } from "../thread/messages.js";
import { BatchMemory } from "./batch-memory.js";
import { PackedBatch } from "./packed-batch.js";
import type { ScanAnswer, ScanRequest, ViewRequest } from "./scan-messages.js";

/** A view inside the scanning thread. What it throws reaches the reader of the scan. */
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
interface ServedScan {
  readonly view: number;
  readonly parts: Batches | AsyncIterator<Buffer, PagesLayout> | AsyncIterator<Buffer, void>;
  /** Takes back the buffers of earlier parts. */
  giveBack(memory: readonly ArrayBuffer[]): void;
}

/**
 * The thread's side of `ScanThread`: answers its requests from the views that `open` makes.
 * @param file what to name in errors
 */
export function serveScans(port: MessagePort, file: string, open: OpenView): void {
  const server = new ScanServer(port, file, open);
  port.on("message", (request: ScanRequest | Request<ViewRequest>) => server.take(request));
}

type OpenView = (parameters: unknown) => ServedView | Promise<ServedView>;

class ScanServer {
  readonly #port: MessagePort;
  readonly #file: string;
  readonly #open: OpenView;
  readonly #views = new Map<number, ServedView>();
  readonly #scans = new Map<number, ServedScan>();

  constructor(port: MessagePort, file: string, open: OpenView) {
    this.#port = port;
    this.#file = file;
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
      request.kind === "scan" ? scanOf(from, request) : chunksOf(from, request),
    );
    void this.#produce(scan);
  }

  /** Calls may overlap; an asynchronous generator then answers them in their order. */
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

  #send(answer: ScanAnswer, transfer: ArrayBuffer[] = []): void {
    this.#port.postMessage(answer, transfer);
  }
}

type RequestOf<Kind> = Extract<ScanRequest, { readonly kind: Kind }>;
type ChunksRequest = RequestOf<"pages" | "blocks" | "files">;

function scanOf(from: ServedView, { view, bucket, start, end }: RequestOf<"scan">): ServedScan {
  const memory = new BatchMemory();
  const parts = from.scan(bucket, { start, end }, memory);
  return { view, parts, giveBack: (spare) => memory.give(spare) };
}

/** Builds chunks from batches that stay in this thread, and so in its CPU's cache. */
function chunksOf(from: ServedView, request: ChunksRequest): ServedScan {
  const memory = new ChunkMemory();
  return {
    view: request.view,
    parts: partsOf(from, request, memory),
    giveBack(spare) {
      for (const chunk of spare) memory.give(Buffer.from(chunk));
    },
  };
}

function partsOf(
  from: ServedView,
  request: ChunksRequest,
  memory: ChunkMemory,
): ServedScan["parts"] {
  if (request.kind === "files") {
    assert(from.files !== undefined, "files are asked of engines that have a form for them");
    return writePieces(from.files(), memory);
  }
  const wantsSealed = request.kind === "blocks" && allowsSealed(request.coding);
  const counted = {
    scan(bucket: Bucket) {
      if (bucket !== "key") return batchesOf(from, bucket, new BatchMemory());
      const sealed = wantsSealed ? new BatchMemory() : undefined;
      return countedScan(batchesOf(from, bucket, new BatchMemory(sealed)), request.expected ?? []);
    },
  };
  const errorOf = (what: string) => new BackendError("CORRUPT", what, { remedy: REPAIR_MEMBER });
  const source = { scan: verifiedScan(counted, errorOf) };
  if (request.kind === "pages") {
    return buildPages(source, { pageSize: request.pageSize, memory }, request.rootPage);
  }
  return writeBlocks(source, memory, request.coding);
}

async function* batchesOf(
  from: ServedView,
  bucket: Bucket,
  memory: BatchMemory,
): AsyncGenerator<PackedBatch> {
  const batches = from.scan(bucket, {}, memory);
  try {
    for (let step = await batches.next(); !step.done; step = await batches.next()) {
      const records = step.value;
      const recycle = (): void => {
        memory.give([records.bytes.buffer as ArrayBuffer]);
        if (records.sealed) memory.sealed?.give([records.sealed.bytes.buffer as ArrayBuffer]);
      };
      yield new PackedBatch({ ...records, recycle });
    }
  } finally {
    await batches.return?.();
  }
}

/**
 * Passes on the batches of a full scan, and fails before the end if records are missing. So output
 * built from an incomplete scan never looks complete.
 * @throws (while iterating) BackendError "CORRUPT"
 */
async function* countedScan(
  batches: AsyncIterable<PackedBatch>,
  expected: readonly ExpectedRecords[],
): AsyncGenerator<PackedBatch, void> {
  const parts = expected.map(({ end, countMin }) => ({ end, lacking: countMin }));
  for await (const batch of batches) {
    let before = 0;
    for (const part of parts) {
      const below = countBelow(batch.packed, part.end);
      part.lacking -= below - before;
      before = below;
    }
    yield batch;
  }
  const lost = parts.reduce((sum, { lacking }) => sum + Math.max(0, lacking), 0);
  if (lost === 0) return;
  throw new BackendError("CORRUPT", `the engine has lost ${lost} of its records`, {
    remedy: REPAIR_MEMBER,
  });
}

function countBelow({ count, bytes, bounds }: PackedRecords, end: Uint8Array): number {
  let low = 0;
  for (let high = count; low < high; ) {
    const middle = (low + high) >>> 1;
    const key = bytes.subarray(bounds[3 * middle], bounds[3 * middle + 1]);
    if (Buffer.compare(key, end) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
