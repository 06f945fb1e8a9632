import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.js";
import { connectAll } from "../load/connect-all.js";
import { type LoadResult, resultOf } from "../load/load-result.js";
import { runCount, SLICE_MS } from "../load/session.js";
import { Tally } from "../load/tally.js";
import { datasetOf } from "./dataset.js";
import { RpcClient } from "./rpc-client.js";
import type { Workload, WorkloadContext } from "./workload.js";

/** A fixed number of puts, so that a fast and a slow server end up with the same history. */
export function overwrite(puts: number): Workload {
  return {
    name: "overwrite",
    title: `${puts.toLocaleString("en-US")} puts of keys that exist`,
    needsFill: true,
    isWrite: true,
    run: (context) => runCount(context.load, datasetOf(context).put, puts),
  };
}

/** Compacts away the history that earlier workloads have left, on an otherwise idle server. */
export const COMPACTION: Workload = {
  name: "compaction",
  title: "compaction of the whole history, until the engine has deleted it",
  needsFill: true,
  touchesWholeStore: true,
  hasFixedConnections: true,
  run: runCompaction,
};

async function runCompaction({ load }: WorkloadContext): Promise<LoadResult> {
  const [connection] = await connectAll(load, 1);
  try {
    const client = new RpcClient(connection!);
    const key = Buffer.from("k");
    const { revision } = (await client.range({ key })).header!;
    const startMs = nodeClock.nowMs();
    await client.compact(revision);
    const tookMs = nodeClock.nowMs() - startMs;
    const tally = new Tally(SLICE_MS);
    tally.measure(0, Number.POSITIVE_INFINITY);
    tally.success(0, tookMs);
    await client.range({ key, revision: revision - 1 }).then(
      () => tally.error("a compacted revision can still be read"),
      (error: unknown) => {
        if (!(error instanceof BenchError && error.message.includes("compacted"))) throw error;
      },
    );
    const counted = { seconds: tookMs / 1000, untilMs: 0, unit: "compactions" };
    return { ...resultOf(tally, { ...counted, figures: { tookMs } }), timeline: [] };
  } finally {
    connection!.close();
  }
}
