import { BenchError } from "../bench-error.ts";
import { type RpcClient, withClient } from "../workloads/rpc-client.ts";
import type { WorkloadContext } from "../workloads/workload.ts";
import type { ChangeLog } from "./change-log.ts";

const INTERVAL_WRITES_MIN = 5_000;

/**
 * The writes from one compaction to the next: one pass, or several of a short change log. The count
 * doesn't depend on a server's speed, so all servers make the same compactions.
 */
export function compactionInterval({ steps }: ChangeLog): number {
  return steps.length * Math.ceil(INTERVAL_WRITES_MIN / steps.length);
}

/**
 * Compacts one server as a Kubernetes API server does: up to the revision at which it asked for the
 * previous compaction, and without waiting for the deletions. etcd sleeps between its batches of
 * deletions, so a client that waited would time that sleep.
 */
export class Compactor {
  #compacted: number;
  #next: number;

  /** @param revision up to where the first `settle` compacts */
  constructor(revision: number) {
    this.#compacted = revision;
    this.#next = revision;
  }

  /** Resolves once the server has scheduled the compaction. */
  async compact(client: RpcClient, currentRevision: number): Promise<void> {
    const revision = this.#next;
    this.#next = currentRevision;
    if (revision <= this.#compacted) return;
    this.#compacted = revision;
    await client.compact(revision, { physical: false });
  }

  /**
   * Waits until every member has ended its compactions. A member refuses a repeated physical
   * compaction only after that: see `compactBarrier` in etcd's mvcc/kvstore.go.
   */
  async settle({ load, server }: WorkloadContext): Promise<void> {
    const repeat = (client: RpcClient) =>
      client.compact(this.#compacted).catch((error: unknown) => {
        if (!(error instanceof BenchError && error.message.endsWith("been compacted"))) throw error;
      });
    for (const endpoint of server?.endpoints ?? load.endpoints) {
      await withClient({ ...load, endpoints: [endpoint] }, repeat);
    }
  }
}
