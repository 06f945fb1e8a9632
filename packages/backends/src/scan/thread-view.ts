import type { FastBatch, FastView } from "../fast-paths.js";
import type { Health } from "../lifecycle/health.js";
import type {
  Coding,
  ExpectedRecords,
  PagesLayout,
  PagesMemory,
  PagesRequest,
} from "../packed-formats.js";
import { BackendError, BUCKETS, type Bucket, type ScanRange } from "../port.js";
import type { ScanThread } from "./scan-thread.js";
import type { Verification } from "./verification.js";

/** A view that a scanning thread holds. */
export class ThreadView implements FastView {
  readonly files?: NonNullable<FastView["files"]>;
  readonly #thread: ScanThread;
  readonly #number: number;
  readonly #health: Health;
  readonly #verification: Verification | undefined;
  readonly #onClose: ((view: ThreadView) => void) | undefined;
  readonly #onReleased: (() => void) | undefined;
  #open = true;

  constructor(options: {
    readonly thread: ScanThread;
    /** The view's id in the thread. */
    readonly number: number;
    readonly health: Health;
    /** Set if the store is verified in the background after opening. */
    readonly verification?: Verification;
    /** The thread's view has `files`. */
    readonly hasFiles?: boolean;
    readonly onClose?: (view: ThreadView) => void;
    /** Called after `onClose`, once the thread has released the view. */
    readonly onReleased?: () => void;
  }) {
    if (options.hasFiles) this.files = (memory) => this.#files(memory);
    this.#thread = options.thread;
    this.#number = options.number;
    this.#health = options.health;
    this.#verification = options.verification;
    this.#onClose = options.onClose;
    this.#onReleased = options.onReleased;
  }

  async *scan(bucket: Bucket, range: ScanRange = {}): AsyncGenerator<FastBatch> {
    this.#check();
    if (range.end !== undefined) await this.#verified(bucket);
    this.#check();
    for await (const batch of this.#thread.scan(this.#number, bucket, range)) {
      this.#check();
      yield batch;
      this.#check();
    }
    if (range.start === undefined) await this.#verified(bucket);
    this.#check();
  }

  async *pages(request: PagesRequest): AsyncGenerator<Buffer, PagesLayout> {
    this.#check();
    const layout = yield* this.#thread.pages(this.#number, request);
    await this.#allVerified();
    return layout;
  }

  async *blocks(
    memory: PagesMemory,
    coding: Coding,
    expected?: readonly ExpectedRecords[],
  ): AsyncGenerator<Buffer, void> {
    this.#check();
    yield* this.#thread.stream(this.#number, { kind: "blocks", coding, expected }, memory);
    await this.#allVerified();
  }

  async *#files(memory: PagesMemory): AsyncGenerator<Buffer, void> {
    this.#check();
    yield* this.#thread.stream(this.#number, { kind: "files" }, memory);
  }

  async #allVerified(): Promise<void> {
    for (const bucket of BUCKETS) await this.#verified(bucket);
    this.#check();
  }

  async #verified(bucket: Bucket): Promise<void> {
    const verification = this.#verification;
    if (verification?.done === false) await this.#thread.held(verification.verified(bucket));
  }

  async close(): Promise<void> {
    if (!this.#open) return;
    this.#open = false;
    this.#onClose?.(this);
    await this.#thread.closeView(this.#number);
    this.#onReleased?.();
  }

  #check(): void {
    this.#health.check();
    if (!this.#open) throw new BackendError("CLOSED", "the view is closed");
  }
}
