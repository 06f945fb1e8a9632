import type { WorkerOptions } from "node:worker_threads";

/**
 * For each worker thread. It takes over the flags of the process, whose loaders it may need; but with
 * `--input-type`, as in `node --input-type=module -e …`, Node refuses to run a file.
 */
export function threadOptions(): WorkerOptions {
  return process.execArgv.some((flag) => flag.startsWith("--input-type")) ? { execArgv: [] } : {};
}
