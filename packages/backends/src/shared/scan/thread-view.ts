import type { FastBatch, FastView } from "../../port/fast-paths.ts";
import type {
  Coding,
  ExpectedRecords,
  PagesLayout,
  PagesMemory,
  PagesRequest,
} from "../../port/packed-formats.ts";
import { BackendError, BUCKETS, type Bucket, type ScanRange } from "../../port/port.ts";
import type { Health } from "../lifecycle/health.ts";
import type { ScanThread } from "./scan-thread.ts";
import type { Verification } from "./verification.ts";

export interface ThreadViewOptions {
  readonly scans: ScanThread;
  /** What the thread's script needs to open the view. */
  readonly parameters?: unknown;
  readonly health: Health;
  /** Set if the store is verified in the background after opening. */
  readonly verification?: Verification;
  /** The thread's view has `files`. */
  readonly hasFiles?: boolean;
  /** Called once the thread has released the view. */
  readonly onClose: () => void;
}

/** A view that a scan thread holds. */
export class ThreadView implements FastView {
  readonly files?: NonNullable<FastView["files"]>;
  readonly #scans: ScanThread;
  /** The view's id in the thread. */
  readonly #number: number;
  readonly #health: Health;
  readonly #verification: Verification | undefined;
  readonly #onClose: () => void;
  #closing: Promise<void> | undefined;

  /** Resolves when the view is frozen. */
  static async open(options: ThreadViewOptions): Promise<ThreadView> {
    return new ThreadView(await options.scans.openView(options.parameters), options);
  }

  private constructor(number: number, options: ThreadViewOptions) {
    if (options.hasFiles) this.files = (memory) => this.#files(memory);
    this.#scans = options.scans;
    this.#number = number;
    this.#health = options.health;
    this.#verification = options.verification;
    this.#onClose = options.onClose;
  }

  async *scan(bucket: Bucket, range: ScanRange = {}): AsyncGenerator<FastBatch> {
    this.#check();
    if (range.end !== undefined) await this.#verified(bucket);
    this.#check();
    for await (const batch of this.#scans.scan(this.#number, bucket, range)) {
      this.#check();
      yield batch;
      this.#check();
    }
    if (range.start === undefined) await this.#verified(bucket);
    this.#check();
  }

  async *pages(request: PagesRequest): AsyncGenerator<Buffer, PagesLayout> {
    this.#check();
    const layout = yield* this.#scans.pages(this.#number, request);
    await this.#allVerified();
    return layout;
  }

  async *blocks(
    memory: PagesMemory,
    coding: Coding,
    expected?: readonly ExpectedRecords[],
  ): AsyncGenerator<Buffer, void> {
    this.#check();
    yield* this.#scans.stream(this.#number, { kind: "blocks", coding, expected }, memory);
    await this.#allVerified();
  }

  async *#files(memory: PagesMemory): AsyncGenerator<Buffer, void> {
    this.#check();
    yield* this.#scans.stream(this.#number, { kind: "files" }, memory);
  }

  async #allVerified(): Promise<void> {
    for (const bucket of BUCKETS) await this.#verified(bucket);
    this.#check();
  }

  async #verified(bucket: Bucket): Promise<void> {
    const verification = this.#verification;
    if (verification?.done === false) await this.#scans.thread.held(verification.verified(bucket));
  }

  close(): Promise<void> {
    this.#closing ??= this.#scans.closeView(this.#number).finally(this.#onClose);
    return this.#closing;
  }

  #check(): void {
    this.#health.check();
    if (this.#closing !== undefined) throw new BackendError("CLOSED", "the view is closed");
  }
}
