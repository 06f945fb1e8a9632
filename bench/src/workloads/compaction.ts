import { messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.js";
import { connectAll } from "../load/connect-all.js";
import { type LoadResult, resultOf, sumOfErrors } from "../load/load-result.js";
import { runCount, runWhile, SLICE_MS } from "../load/session.js";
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
    const revision = await revisionOf(client);
    const startMs = nodeClock.nowMs();
    await client.compact(revision);
    const tookMs = nodeClock.nowMs() - startMs;
    const tally = new Tally(SLICE_MS);
    tally.measure(0, Number.POSITIVE_INFINITY);
    tally.success(0, tookMs);
    if (await isReadable(client, revision - 1)) tally.error(NOT_COMPACTED);
    const counted = { seconds: tookMs / 1000, untilMs: 0, unit: "compactions" };
    return { ...resultOf(tally, { ...counted, figures: { tookMs } }), timeline: [] };
  } finally {
    connection!.close();
  }
}

/**
 * Puts beside the compaction of the history that earlier workloads have left. If that ends early,
 * the next one begins at once. The last is not waited for, so no workload should follow this one.
 * It runs in one turn, since a member paces its compaction by the clock.
 */
export const PUT_DURING_COMPACTION: Workload = {
  name: "put-during-compaction",
  title: "put during a compaction, until the engine has committed",
  needsFill: true,
  isWrite: true,
  touchesWholeStore: true,
  takesStreams: true,
  run: runDuringCompaction,
};

async function runDuringCompaction(context: WorkloadContext): Promise<LoadResult> {
  const { load } = context;
  const { put } = datasetOf(context);
  const [connection] = await connectAll(load, 1);
  const client = new RpcClient(connection!);
  const errors: Record<string, number> = {};
  let isOver = false;
  const compactFrom = async (first: number): Promise<void> => {
    let compacted = 0;
    for (let revision = first; !isOver; revision = await revisionOf(client)) {
      if (revision > compacted) await client.compact(revision);
      compacted = revision;
    }
  };
  try {
    const first = await revisionOf(client);
    compactFrom(first).catch((error: unknown) => {
      // Closing the connection fails the last call.
      if (!isOver) errors[messageOf(error)] = 1;
    });
    const untilMs = nodeClock.nowMs() + load.seconds * 1000;
    const result = await runWhile(load, { choose: put, goesOn: () => nodeClock.nowMs() < untilMs });
    if (await isReadable(client, first - 1)) errors[NOT_COMPACTED] = 1;
    return { ...result, errors: sumOfErrors(result.errors, errors) };
  } finally {
    isOver = true;
    connection!.close();
  }
}

const ANY_KEY = Buffer.from("k");
const NOT_COMPACTED = "a compacted revision can still be read";

async function revisionOf(client: RpcClient): Promise<number> {
  return (await client.range({ key: ANY_KEY })).header!.revision;
}

async function isReadable(client: RpcClient, revision: number): Promise<boolean> {
  try {
    await client.range({ key: ANY_KEY, revision });
    return true;
  } catch (error) {
    if (error instanceof BenchError && error.message.includes("compacted")) return false;
    throw error;
  }
}
