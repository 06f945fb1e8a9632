import { channel } from "node:diagnostics_channel";
import { Worker, type WorkerOptions } from "node:worker_threads";
import { withoutPreloads, withPreloads } from "./host-flags.ts";

/** The diagnostics channel that is told just before a thread starts. */
export const BEFORE_THREAD = "kvorum:before-thread";

export interface ThreadOptions extends WorkerOptions {
  /** The script imports a user's module, so the program's preloads run in the thread. */
  readonly loadsUserModule?: boolean;
}

/**
 * Starts a worker thread, by default without the program's preloads.
 * @throws Error with the remedy when the system is out of threads; see `isOutOfThreads`
 */
export function startThread(
  script: URL,
  { loadsUserModule, ...options }: ThreadOptions = {},
): Worker {
  channel(BEFORE_THREAD).publish(undefined);
  const flags = loadsUserModule ? withPreloads() : withoutPreloads();
  try {
    return new Worker(script, { ...flags, ...options });
  } catch (cause) {
    // Node says no more than this word.
    if (!(cause instanceof Error) || cause.message !== "EAGAIN") throw cause;
    throw new Error(OUT_OF_THREADS, { cause });
  }
}

const OUT_OF_THREADS =
  "no thread can be started (EAGAIN): raise the limit of processes (ulimit -u, TasksMax, pids.max)";

/** Whether `startThread` failed for lack of threads, which may be temporary. */
export function isOutOfThreads(error: unknown): boolean {
  return error instanceof Error && error.message === OUT_OF_THREADS;
}

/**
 * Listens for the messages of a worker's own script, which have a `kind`, an `id` or a `warning`.
 * Other messages are ignored: under `node --watch`, Node reports each loaded module on this port.
 */
export function onThreadMessage<Message>(worker: Worker, take: (message: Message) => void): void {
  worker.on("message", (message: unknown) => {
    if (typeof message !== "object" || message === null) return;
    if ("kind" in message || "id" in message || "warning" in message) take(message as Message);
  });
}
