import { channel } from "node:diagnostics_channel";
import type { WorkerOptions } from "node:worker_threads";

/** The diagnostics channel that is told just before a thread starts. */
export const BEFORE_THREAD = "kvorum:before-thread";

/**
 * For each worker thread. It takes over the flags of the process, whose loaders it may need; but with
 * `--input-type`, as in `node --input-type=module -e …`, Node refuses to run a file.
 * Each call tells `BEFORE_THREAD`.
 */
export function threadOptions(): WorkerOptions {
  channel(BEFORE_THREAD).publish(undefined);
  return process.execArgv.some((flag) => flag.startsWith("--input-type")) ? { execArgv: [] } : {};
}
