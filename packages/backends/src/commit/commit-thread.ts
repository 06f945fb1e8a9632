import type { Worker } from "node:worker_threads";
import { onThreadMessage, startThread } from "@kvorum/base/node";
import { receivedError } from "../errors/sent-error.js";
import { THREAD_RESOURCE_LIMITS } from "../limits.js";
import { BackendError } from "../port.js";
import type { CommitAnswer, CommitRequest, CommitWarning } from "./commit-messages.js";
import { type AnyOps, packOps } from "./packed-ops.js";

export interface CommitThreadOptions {
  /** The built script; it calls `serveCommits`. */
  readonly script: URL;
  readonly workerData: unknown;
  /** The path to name in errors. */
  readonly file: string;
  /** Receives the script's warnings for the server log. */
  readonly warn?: ((message: string) => void) | undefined;
  readonly onExit?: () => void;
}

interface Waiter<Result> {
  /** Not called for a request to close. */
  resolve(result: Result): void;
  /** Undefined when the thread has closed the store. */
  end(error: BackendError | undefined): void;
}

/**
 * The store's handle on the commit thread, for engines with a synchronous API. That thread waits
 * for the disk, computes the checksums and calls the engine. The store's own thread only packs the
 * bytes.
 */
export class CommitThread<Work, Result> {
  readonly #file: string;
  readonly #worker: Worker;
  readonly #waiters = new Map<number, Waiter<Result>>();
  #nextId = 1;
  #gone: BackendError | undefined;

  constructor({ script, workerData, file, warn, onExit }: CommitThreadOptions) {
    this.#file = file;
    this.#worker = startThread(script, { workerData, resourceLimits: THREAD_RESOURCE_LIMITS });
    onThreadMessage(this.#worker, (message: CommitAnswer<Result> | CommitWarning) => {
      if ("warning" in message) warn?.(message.warning);
      else this.#receive(message);
    });
    this.#worker.on("error", (error) => this.#end(error));
    this.#worker.on("exit", () => {
      onExit?.();
      this.#end(undefined);
    });
    // Only requests in flight keep the process alive.
    this.#worker.unref();
  }

  /** No request is in flight. */
  get isIdle(): boolean {
    return this.#waiters.size === 0;
  }

  /** The thread has ended, or did not start. */
  get isGone(): boolean {
    return this.#gone !== undefined;
  }

  /** Resolves when the commit is synced. The operations are copied at once. */
  commit(ops: AnyOps): Promise<Result> {
    const { memory, length } = packOps(ops);
    const packed = memory.buffer as ArrayBuffer;
    return this.#ask({ id: this.#nextId++, kind: "commit", packed, length }, [packed]);
  }

  /** Sends an engine-specific request. */
  ask(work: Work): Promise<Result> {
    return this.#ask({ id: this.#nextId++, kind: "work", work });
  }

  /** Waits for earlier requests, then ends the thread. */
  async close(): Promise<void> {
    const id = this.#nextId++;
    await new Promise<void>((done) =>
      this.#post(
        { id, kind: "close" },
        {
          resolve: () => done(),
          end: () => done(),
        },
      ),
    );
    await this.#worker.terminate();
  }

  #ask(request: CommitRequest<Work>, transfer: ArrayBuffer[] = []): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#post(request, { resolve, end: reject }, transfer);
    });
  }

  #post(request: CommitRequest<Work>, waiter: Waiter<Result>, transfer: ArrayBuffer[] = []): void {
    if (this.#gone !== undefined) {
      waiter.end(this.#gone);
      return;
    }
    this.#waiters.set(request.id, waiter);
    this.#worker.ref();
    this.#worker.postMessage(request, transfer);
  }

  #receive(answer: CommitAnswer<Result>): void {
    const waiter = this.#waiters.get(answer.id);
    this.#waiters.delete(answer.id);
    if (this.#waiters.size === 0) this.#worker.unref();
    if ("result" in answer) {
      waiter?.resolve(answer.result);
    } else if ("error" in answer) {
      waiter?.end(receivedError(answer.error));
    } else waiter?.end(undefined);
  }

  #end(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : "it ended";
    this.#gone ??= new BackendError("IO", `${this.#file}: the writing thread failed: ${reason}`, {
      cause,
    });
    for (const waiter of this.#waiters.values()) waiter.end(this.#gone);
    this.#waiters.clear();
  }
}
