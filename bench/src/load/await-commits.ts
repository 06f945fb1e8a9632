import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import type { LoadOptions } from "./load-options.ts";
import { readMetrics } from "./server-metrics.ts";

const COMMITTED = "kvorum_engine_committed_revision";
const CURRENT = "etcd_debugging_mvcc_current_revision";
const COMMIT_SECONDS = "etcd_disk_backend_commit_duration_seconds_sum";

/** Serving the metrics costs the server some milliseconds, which the engine should have instead. */
const POLL_MS = 25;
/** An engine that commits nothing for this long has hung. */
const STALL_MS = 120_000;

/**
 * Waits until the engine of every endpoint has committed all writes so far. Kvorum acknowledges a
 * write once it is in the WAL, and buffers up to 64 MiB for the engine. etcd has no such backlog:
 * its commits block its writes.
 * @returns the milliseconds that the slowest engine still worked
 * @throws BenchError "SERVER" if an engine stalls
 */
export async function awaitCommits({
  endpoints,
  tls,
}: Pick<LoadOptions, "endpoints" | "tls">): Promise<number> {
  return Math.max(...(await Promise.all(endpoints.map((address) => drain(address, tls)))));
}

async function drain(address: string, tls: LoadOptions["tls"]): Promise<number> {
  const startMs = nodeClock.nowMs();
  const first = await readMetrics(address, tls);
  const firstMs = nodeClock.nowMs() - startMs;
  const wanted = first(CURRENT) ?? 0;
  let committed = first(COMMITTED);
  if (committed === undefined) return 0;
  let [last, progressMs] = [first, startMs];
  while (committed < wanted) {
    await new Promise<void>((resolve) => nodeClock.after(POLL_MS, resolve));
    last = await readMetrics(address, tls);
    const now = last(COMMITTED);
    if (now === undefined) throw new BenchError("SERVER", `${address} stopped serving metrics`);
    if (now > committed) progressMs = nodeClock.nowMs();
    else if (nodeClock.nowMs() - progressMs > STALL_MS) {
      const what = `the engine at ${address} has committed nothing for ${STALL_MS / 1000} s`;
      throw new BenchError("SERVER", what);
    }
    committed = now;
  }
  // The last writes wait for a timer before their commit begins. That is not the engine's time.
  const committingMs = ((last(COMMIT_SECONDS) ?? 0) - (first(COMMIT_SECONDS) ?? 0)) * 1000;
  return Math.min(nodeClock.nowMs() - startMs, firstMs + committingMs);
}
