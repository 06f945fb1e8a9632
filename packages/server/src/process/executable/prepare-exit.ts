import { spawn } from "node:child_process";
import { statSync } from "node:fs";
import type { Worker } from "node:worker_threads";
import { nodeClock } from "@kvorum/base/node";

/** Ends the process with `status`. */
export type Exit = (status: number) => never;

/** Milliseconds that the other threads have to end. */
const THREADS_END_WITHIN_MS = 3_000;
const POLL_MS = 20;

/**
 * Returns an exit function that works whatever the threads do. Call this before the first thread
 * starts.
 *
 * `process.exit` waits for the workers and the thread pool. If one hangs on a lock, a dead disk or
 * a name server, the process hangs too, holding its port and data directory. Node has no exit that
 * skips this wait, so the last resort is SIGKILL, at the cost of the exit status. No data is lost:
 * everything acknowledged is durable, and the log is written at once.
 */
export function prepareExit(): Exit {
  const workers = new Set<Worker>();
  process.on("worker", (worker) => {
    workers.add(worker);
    worker.once("exit", () => workers.delete(worker));
  });
  return (status) => {
    // The event loop no longer runs signal handlers from here on, so let signals end the process.
    for (const signal of ["SIGINT", "SIGTERM"]) process.removeAllListeners(signal);
    if (!startGuard()) endWorkers(workers);
    process.exit(status);
  };
}

/**
 * Starts a guard that kills this process if its exit hangs. The guard is a separate process, since
 * no thread here outlives the start of the exit, and it ends as soon as this process has.
 * @returns false if it can't help: without descriptors or memory for it, and in process 1, which
 *   the kernel shields from every SIGKILL sent within its own container
 */
function startGuard(): boolean {
  const { pid } = process;
  if (pid === 1) return false;
  const script = `
    process.on("SIGUSR1", () => {});
    const poll = () => process.ppid === ${pid} || process.exit();
    setInterval(poll, ${POLL_MS});
    setTimeout(() => poll() && process.kill(${pid}, "SIGKILL"), ${THREADS_END_WITHIN_MS});`;
  const options = { stdio: "ignore", detached: true, env: {} } as const;
  const guard = spawn(process.execPath, ["--eval", script], options);
  guard.on("error", () => {});
  return guard.pid !== undefined;
}

/** Ends the workers before the exit waits for them; if one goes on, the process ends by force. */
function endWorkers(workers: ReadonlySet<Worker>): void {
  const threadsLeft = threadCount() - workers.size;
  for (const worker of workers) void worker.terminate();
  const endMs = nodeClock.nowMs() + THREADS_END_WITHIN_MS;
  const waiter = new Int32Array(new SharedArrayBuffer(4));
  while (threadCount() > threadsLeft) {
    Atomics.wait(waiter, 0, 0, POLL_MS);
    if (nodeClock.nowMs() < endMs) continue;
    process.kill(process.pid, "SIGKILL");
    // Process 1 survives that: only a crash of its own can end it.
    process.abort();
  }
}

/** The threads of this process; on other systems than Linux, which don't tell, 0. */
function threadCount(): number {
  // A directory's link count is its subdirectories plus two. This needs no free descriptor.
  return statSync("/proc/self/task", { throwIfNoEntry: false })?.nlink ?? 0;
}
