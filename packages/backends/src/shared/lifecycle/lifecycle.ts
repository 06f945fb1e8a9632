import { Semaphore } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { checkDirectory, checkDirectorySync } from "../../port/check-directory.ts";
import type { BackendError, View } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { VIEWS_MAX } from "../limits.ts";
import { Defragmentation, type DefragmentationOptions } from "./defragmentation.ts";
import { Health } from "./health.ts";
import { TaskQueue } from "./task-queue.ts";

export interface LifecycleOptions extends DefragmentationOptions {
  /** Translates what a write throws. Default: `toBackendError`. */
  readonly toError?: (error: unknown, path: string) => BackendError;
  /** Closing the library interrupts a defragmentation, so `close` doesn't wait for a step first. */
  readonly closeInterruptsDefragmentation?: boolean;
}

interface OpenView {
  /** Resolves with undefined if the view could not be opened. */
  readonly opened: Promise<View | undefined>;
  readonly closed: Promise<void>;
}

/**
 * The state that every persistent store has between `open` and `close`: its health, its writes in
 * flight, its open views and its defragmentation. A store closes in this order:
 *
 *     end the defragmentation -> wait for writes -> refuse calls -> close views -> release files
 */
export class Lifecycle {
  readonly health: Health;
  readonly defragmentation: Defragmentation;
  /** For the store's own work that has to keep its call order. `close` waits for it. */
  readonly queue = new TaskQueue();
  readonly #path: string;
  readonly #options: LifecycleOptions;
  readonly #views = new Set<OpenView>();
  readonly #viewSlots = new Semaphore("engine_views", VIEWS_MAX, nodeClock);
  #lastWrite: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  /** @param path the file or directory to name in errors */
  constructor(path: string, options: LifecycleOptions = {}) {
    this.#path = path;
    this.#options = options;
    this.health = new Health(path);
    this.defragmentation = new Defragmentation(path, options);
  }

  /** `close` has been called. */
  get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /** The views that are open, or being opened or closed. */
  get viewCount(): number {
    return this.#views.size;
  }

  /**
   * Starts a commit or another write, once its directory is checked. Writes start in call order, and
   * must settle in it. An error fails the store, because the engine's in-memory state is then
   * unknown.
   */
  write(work: () => Promise<void>): Promise<void> {
    const written = this.#write(work);
    // The caller gets the error, and so does every later call.
    this.#lastWrite = written.catch(() => {});
    return written;
  }

  /** Resolves when the writes started so far have settled. */
  writesSettled(): Promise<void> {
    return this.#lastWrite;
  }

  /**
   * Opens a view, as soon as fewer than `VIEWS_MAX` are open.
   * @param open its view must call `onClose` once it has released everything that it pinned. The
   *   view counts from the first `await` in `open` on.
   */
  async openView<Opened extends View>(
    open: (onClose: () => void) => Promise<Opened>,
  ): Promise<Opened> {
    // With a free slot, `open` is called at once, and so before any commit that is made later.
    if (!this.#viewSlots.tryAcquire()) await this.#viewSlots.acquire();
    const { promise: closed, resolve: resolveClosed } = Promise.withResolvers<void>();
    const onClose = (): void => {
      if (this.#views.delete(view)) this.#viewSlots.release();
      resolveClosed();
    };
    const opening = this.#checked(() => open(onClose));
    const view: OpenView = { opened: opening.catch(() => void onClose()), closed };
    this.#views.add(view);
    return opening;
  }

  /** Resolves when the views that exist now have been closed. Later ones don't count. */
  async viewsClosed(): Promise<void> {
    await Promise.all([...this.#views].map(({ closed }) => closed));
  }

  /** Runs a requested defragmentation; see `Defragmentation.run`. */
  defragment(work: () => Promise<void>): Promise<void> {
    return this.#checked(() => this.defragmentation.run(work));
  }

  /**
   * Closes the store; idempotent.
   * @param release ends the engine's threads and closes its files. No write or view uses them then.
   */
  close(release: () => Promise<void>): Promise<void> {
    this.#closing ??= this.#close(release);
    return this.#closing;
  }

  async #checked<Result>(work: () => Promise<Result>): Promise<Result> {
    this.health.check();
    checkDirectorySync(this.#path);
    return work();
  }

  async #write(work: () => Promise<void>): Promise<void> {
    this.health.check();
    try {
      await checkDirectory(this.#path);
      await work();
    } catch (error) {
      const { toError = toBackendError } = this.#options;
      throw this.health.fail(toError(error, this.#path));
    }
  }

  async #close(release: () => Promise<void>): Promise<void> {
    const defragmented = this.defragmentation.end();
    if (!this.#options.closeInterruptsDefragmentation) await defragmented;
    await this.#drain();
    this.health.close();
    // More work may have begun during the first wait.
    await this.#drain();
    const views = [...this.#views].map(async ({ opened }) => (await opened)?.close());
    // A view that fails to close must not keep the files open; its error is thrown last.
    await Promise.allSettled(views);
    await release();
    await defragmented;
    await Promise.all(views);
  }

  async #drain(): Promise<void> {
    await this.queue.settled();
    await this.#lastWrite;
  }
}
