import type { Worker } from "node:worker_threads";
import { messageOf } from "@kvorum/base";
import { onThreadMessage, startThread } from "@kvorum/base/node";
import type { LogRotation } from "../../../shared/config/config.ts";
import type { AuditFile } from "./audit-queue.ts";

export interface AuditFileOptions {
  readonly path: string;
  readonly rotation: LogRotation;
}

/** The worker's response to its start, and to each batch. */
export type AuditResponse =
  { readonly kind: "ok" } | { readonly kind: "error"; readonly error: string };

/**
 * Writes the audit file in a thread of its own. A slow disk then blocks neither the event loop nor
 * the thread pool that the WAL uses.
 */
export class AuditThread implements AuditFile {
  readonly #worker: Worker;
  #waiter: ((response: AuditResponse) => void) | undefined;
  /** The response to every batch once the thread has ended. */
  #gone: AuditResponse | undefined;

  /** @throws Error that names the file and the remedy */
  static async open(options: AuditFileOptions): Promise<AuditThread> {
    const thread = new AuditThread(options);
    try {
      await thread.#nextResponse();
    } catch (cause) {
      thread.close();
      const remedy = "give --audit-log a regular file that this user may write";
      throw new Error(`can't open the audit log ${options.path}: ${messageOf(cause)}; ${remedy}`, {
        cause,
      });
    }
    return thread;
  }

  private constructor(workerData: AuditFileOptions) {
    const script = new URL("./audit-worker.ts", import.meta.url);
    this.#worker = startThread(script, { workerData });
    onThreadMessage(this.#worker, (response: AuditResponse) => this.#waiter?.(response));
    this.#worker.on("error", (error) => this.#end(messageOf(error)));
    this.#worker.on("exit", () => this.#end("its thread has ended"));
  }

  append(lines: string): Promise<void> {
    this.#worker.postMessage(lines);
    return this.#nextResponse();
  }

  close(): void {
    // A thread that hangs in a write must not keep the process alive.
    this.#worker.unref();
    this.#worker.terminate().catch(() => {});
  }

  async #nextResponse(): Promise<void> {
    const response =
      this.#gone ??
      (await new Promise<AuditResponse>((resolve) => {
        this.#waiter = resolve;
      }));
    if (response.kind === "error") throw new Error(response.error);
  }

  #end(error: string): void {
    this.#gone ??= { kind: "error", error };
    this.#waiter?.(this.#gone);
  }
}
