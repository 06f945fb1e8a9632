import { channel } from "node:diagnostics_channel";
import { Worker, type WorkerOptions } from "node:worker_threads";

/** The diagnostics channel that is told just before a thread starts. */
export const BEFORE_THREAD = "kvorum:before-thread";

/**
 * Starts a worker thread. It inherits the process's flags, since it may need their loaders. The
 * exception is `--input-type`, as in `node --input-type=module -e …`: Node then refuses to run a
 * file.
 * @throws Error with the remedy when the system is out of threads; see `isOutOfThreads`
 */
export function startThread(script: URL, options: WorkerOptions = {}): Worker {
  channel(BEFORE_THREAD).publish(undefined);
  const hasInputType = process.execArgv.some((flag) => flag.startsWith("--input-type"));
  try {
    return new Worker(script, { ...(hasInputType ? { execArgv: [] } : {}), ...options });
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
