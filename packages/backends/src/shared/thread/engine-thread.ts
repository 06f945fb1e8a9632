import type { Worker } from "node:worker_threads";
import { freeMemory } from "@kvorum/base";
import { onThreadMessage, startThread } from "@kvorum/base/node";
import { BackendError, type OpenOptions } from "../../port/port.ts";
import { receivedError } from "../errors/sent-error.ts";
import { THREAD_RESOURCE_LIMITS } from "../limits.ts";
import type { Response, Warning } from "./messages.ts";
import { rocksdbModule } from "./rocksdb-module.ts";

export interface EngineThreadOptions {
  readonly script: URL;
  readonly workerData: unknown;
  /** The URL of the engine's module, if the script imports one. */
  readonly module?: string;
  /** The path to name in errors. */
  readonly file: string;
  /** Receives the script's warnings for the server log. */
  readonly warn?: OpenOptions["warn"];
}

export interface ThreadListener {
  /** Receives every message that is neither a response nor a warning. */
  onMessage?(message: { readonly kind: string }): void;
  /** Called once the thread has exited; the error is "CLOSED" after `terminate`. */
  onExit?(error: BackendError): void;
}

interface Waiter {
  resolve(result: unknown): void;
  reject(error: BackendError): void;
}

/**
 * A worker thread of an engine. It matches responses to requests, fails the pending ones if the
 * thread ends, and keeps the process alive only while work is in flight. `CommitThread` and
 * `ScanThread` add their requests to it, and both may use the same thread.
 */
export class EngineThread {
  readonly #file: string;
  readonly #worker: Worker;
  readonly #waiters = new Map<number, Waiter>();
  readonly #listeners: ThreadListener[] = [];
  #nextId = 1;
  #holds = 0;
  #gone: BackendError | undefined;

  /** @throws Error as `startThread` does */
  constructor({ script, workerData, module, file, warn }: EngineThreadOptions) {
    this.#file = file;
    this.#worker = startThread(script, {
      workerData,
      resourceLimits: THREAD_RESOURCE_LIMITS,
      loadsUserModule: module !== undefined && module !== rocksdbModule(),
    });
    onThreadMessage(this.#worker, (message: Response | Warning | { readonly kind: string }) => {
      if ("id" in message) this.#settle(message);
      else if ("warning" in message) warn?.(message.warning);
      else for (const listener of this.#listeners) listener.onMessage?.(message);
    });
    // Node emits "exit" after "error".
    this.#worker.on("error", (error) => this.#markGone(error));
    this.#worker.on("exit", () => this.#exited());
    this.#worker.unref();
  }

  /** No work is in flight. */
  get isIdle(): boolean {
    return this.#holds === 0;
  }

  /** The thread was terminated or has failed, perhaps for lack of descriptors. A new one may work. */
  get isGone(): boolean {
    return this.#gone !== undefined;
  }

  /** @throws BackendError if the thread is gone */
  check(): void {
    if (this.#gone !== undefined) throw this.#gone;
  }

  listen(listener: ThreadListener): void {
    this.#listeners.push(listener);
  }

  /** Sends a request at once, and resolves with the result of its response. */
  ask(request: { readonly kind: string }, transfer: ArrayBuffer[] = []): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.check();
      const id = this.#nextId++;
      this.#worker.postMessage({ ...request, id }, transfer);
      this.#waiters.set(id, { resolve, reject });
      this.hold();
    });
  }

  /** Sends a message that gets no response. It is dropped if the thread is gone. */
  post(message: { readonly kind: string }, transfer: ArrayBuffer[] = []): void {
    if (this.#gone === undefined) this.#worker.postMessage(message, transfer);
  }

  /** Keeps the process alive until the matching `release`. */
  hold(): void {
    if (this.#holds++ === 0) this.#worker.ref();
  }

  release(): void {
    if (--this.#holds === 0 && this.#gone === undefined) this.#worker.unref();
  }

  /** Keeps the process alive until `work`, which depends on the thread, has settled. */
  async held<Result>(work: Promise<Result>): Promise<Result> {
    this.hold();
    try {
      return await work;
    } finally {
      this.release();
    }
  }

  /** Lets the script close its store after the earlier requests, then ends the thread. */
  async close(): Promise<void> {
    // A thread that has failed has reported that to its requests, and all commits are durable.
    await this.ask({ kind: "close" }).catch(() => {});
    await this.terminate();
  }

  /** Ends the thread at once. */
  async terminate(): Promise<void> {
    this.#gone ??= new BackendError("CLOSED", `${this.#file}: the store is closed`);
    await this.#worker.terminate();
  }

  #settle(response: Response): void {
    const waiter = this.#waiters.get(response.id);
    if (waiter === undefined) return;
    this.#waiters.delete(response.id);
    this.release();
    if ("error" in response) {
      waiter.reject(receivedError(response.error));
      return;
    }
    if (response.packed !== undefined) freeMemory(Buffer.from(response.packed));
    waiter.resolve(response.result);
  }

  #markGone(cause: unknown): BackendError {
    const reason = cause instanceof Error ? cause.message : "it ended";
    const text = `${this.#file}: the engine's thread failed: ${reason}`;
    this.#gone ??= new BackendError("IO", text, { cause });
    return this.#gone;
  }

  #exited(): void {
    const error = this.#markGone(undefined);
    for (const listener of this.#listeners) listener.onExit?.(error);
    for (const waiter of this.#waiters.values()) {
      this.release();
      waiter.reject(error);
    }
    this.#waiters.clear();
  }
}
