import { toBackendError } from "../../errors/backend-errors.js";
import type { FastView } from "../../fast-paths.js";
import type { Health } from "../../lifecycle/health.js";
import type {
  Coding,
  ExpectedRecords,
  PagesLayout,
  PagesMemory,
  PagesRequest,
} from "../../packed-formats.js";
import { BackendError, type Bucket, type ScanBatch, type ScanRange } from "../../port.js";
import type { ScanThread } from "../../scan/scan-thread.js";
import { ThreadView } from "../../scan/thread-view.js";
import type { Verification } from "../../scan/verification.js";
import { type Environment, pinNow } from "../environment.js";
import type { ViewParameters } from "../format/file-view.js";

export interface LmdbViewOptions {
  readonly environment: Environment;
  readonly health: Health;
  readonly thread: ScanThread;
  readonly verification: Verification;
  readonly onClose: (view: LmdbView) => void;
}

/**
 * A read transaction that pins the current pages, and a view of them in the scanning thread, which
 * reads the file directly. The order matters: the transaction is opened first, so it may be older
 * than the trees that the thread then finds. It pins those too, because LMDB reuses a page only
 * when no open transaction is as old as the one that freed it.
 */
export class LmdbView implements Required<Omit<FastView, "files">> {
  readonly environment: Environment;
  /** Resolves when the view is closed. */
  readonly closed: Promise<void>;
  readonly #options: LmdbViewOptions;
  readonly #transaction: ReturnType<typeof pinNow>;
  readonly #resolveClosed: () => void;
  #view: Promise<ThreadView> | undefined;
  #open = true;

  constructor(options: LmdbViewOptions) {
    this.#options = options;
    this.environment = options.environment;
    let resolveClosed = (): void => {};
    this.closed = new Promise((resolve) => {
      resolveClosed = resolve;
    });
    this.#resolveClosed = resolveClosed;
    try {
      this.#transaction = pinNow(options.environment);
    } catch (error) {
      throw toBackendError(error, options.environment.file);
    }
  }

  /** Resolves when the view is frozen. */
  async freeze(): Promise<void> {
    const { thread, health, verification } = this.#options;
    const parameters: ViewParameters = {
      file: this.environment.file,
      isVerified: verification.done,
    };
    this.#view = thread
      .openView(parameters)
      .then((number) => new ThreadView({ thread, number, health, verification }));
    try {
      await this.#view;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /** The thread verifies the records it reads; only the tree walk proves that none is missing. */
  async *scan(bucket: Bucket, range: ScanRange = {}): AsyncGenerator<ScanBatch> {
    this.#check();
    yield* (await this.#view!).scan(bucket, range);
  }

  async *pages(request: PagesRequest): AsyncGenerator<Buffer, PagesLayout> {
    this.#check();
    return yield* (await this.#view!).pages(request);
  }

  async *blocks(
    memory: PagesMemory,
    coding: Coding,
    expected?: readonly ExpectedRecords[],
  ): AsyncGenerator<Buffer, void> {
    this.#check();
    yield* (await this.#view!).blocks(memory, coding, expected);
  }

  async close(): Promise<void> {
    if (!this.#open) return this.closed;
    this.#open = false;
    const view = await this.#view?.catch(() => undefined);
    await view?.close().catch(() => {});
    this.#transaction.done();
    this.#options.onClose(this);
    this.#resolveClosed();
  }

  #check(): void {
    this.#options.health.check();
    if (!this.#open) throw new BackendError("CLOSED", "the view is closed");
  }
}
