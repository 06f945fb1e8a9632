import type { Worker } from "node:worker_threads";
import { nativeError } from "@kvorum/backends";
import { onThreadMessage, startThread } from "@kvorum/base/node";
import { BCRYPT_LIBRARY, isLoadError } from "./bcrypt.ts";

export type PasswordJob =
  | { readonly kind: "hash"; readonly password: string; readonly cost: number }
  | { readonly kind: "matches"; readonly password: string; readonly hashed: string };

export type PasswordResponse = { readonly result: string | boolean } | { readonly error: string };

/**
 * A job or response with its id. A response matched to the wrong job could admit a bad password.
 */
export type Numbered<Message> = Message & { readonly id: number };

interface Waiter {
  resolve(result: string | boolean): void;
  reject(error: Error): void;
}

/**
 * Replaces the library's general message about a binary that can't be loaded by the system's reason.
 * This runs in the main thread, so that the worker need not load the engines' package.
 */
export function withLoadCause(error: unknown): unknown {
  return isLoadError(error) ? nativeError(BCRYPT_LIBRARY, error) : error;
}

/** The main thread's handle on a worker that processes one password at a time. */
export class PasswordThread {
  readonly #worker: Worker;
  #waiter: Waiter | undefined;
  #lastId = 0;
  /** Why it takes no more. */
  #gone: Error | undefined;

  constructor() {
    const script = new URL("./password-worker.ts", import.meta.url);
    this.#worker = startThread(script);
    onThreadMessage(this.#worker, (response: Numbered<PasswordResponse>) => this.#settle(response));
    this.#worker.on("error", (error) => this.#end(withLoadCause(error)));
    this.#worker.on("exit", () => this.#end(undefined));
    // Only work under way keeps the process alive.
    this.#worker.unref();
  }

  get isGone(): boolean {
    return this.#gone !== undefined;
  }

  /** Resolves to bcrypt's result: a hash, or whether it matches. The previous job must be done. */
  ask(job: PasswordJob): Promise<string | boolean> {
    return new Promise((resolve, reject) => {
      if (this.#gone !== undefined) return reject(this.#gone);
      this.#waiter = { resolve, reject };
      this.#worker.ref();
      this.#worker.postMessage({ ...job, id: ++this.#lastId });
    });
  }

  /** Fails the job in progress, then terminates the thread. */
  end(): void {
    this.#end(undefined);
    this.#worker.terminate().catch(() => {});
  }

  #settle(response: Numbered<PasswordResponse>): void {
    if (response.id !== this.#lastId) return;
    const waiter = this.#waiter;
    this.#waiter = undefined;
    this.#worker.unref();
    if ("result" in response) waiter?.resolve(response.result);
    else waiter?.reject(new Error(response.error));
  }

  #end(cause: unknown): void {
    const reason = cause instanceof Error ? cause.message : "it ended";
    this.#gone ??= new Error(`the thread for passwords failed: ${reason}`, { cause });
    this.#waiter?.reject(this.#gone);
    this.#waiter = undefined;
  }
}
