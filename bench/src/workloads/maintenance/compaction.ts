import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { type LoadResult, sumOfErrors, timedResult } from "../../load/load-result.ts";
import { runCount, runWhile } from "../../load/session.ts";
import { datasetOf } from "../kv/dataset.ts";
import { type RpcClient, withClient } from "../rpc-client.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { beside } from "./beside.ts";

/** A fixed number of puts, so that a fast and a slow server end up with the same revisions. */
export function overwrite(puts: number): Workload {
  return {
    name: "overwrite",
    title: `${puts.toLocaleString("en-US")} puts of keys that exist`,
    needsFill: true,
    isWrite: true,
    run: (context) => runCount(context.load, datasetOf(context).put, puts),
  };
}

/** Compacts the past revisions that earlier workloads have left, on an otherwise idle server. */
export const COMPACTION: Workload = {
  name: "compaction",
  title: "compaction of the whole history, until the engine has deleted it",
  needsFill: true,
  touchesWholeStore: true,
  hasFixedConnections: true,
  run: ({ load }) =>
    withClient(load, async (client) => {
      const revision = await revisionOf(client);
      const startMs = nodeClock.nowMs();
      await client.compact(revision);
      const tookMs = nodeClock.nowMs() - startMs;
      const errors = await checkCompacted(client, revision);
      return timedResult([tookMs], { unit: "compactions", errors, figures: { tookMs } });
    }),
};

/**
 * Puts beside the compaction of the past revisions that earlier workloads have left. If that ends
 * early, the next one begins at once. The last is not waited for, so no workload should follow this
 * one. It runs in one turn, since a member paces its compaction by the clock.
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
  const first = await withClient(load, revisionOf);
  let compacted = 0;
  const once = async (client: RpcClient): Promise<void> => {
    const revision = compacted === 0 ? first : await revisionOf(client);
    if (revision > compacted) await client.compact(revision);
    compacted = revision;
  };
  const { bands: _, ...result } = await beside(load, { once }, () => {
    const untilMs = nodeClock.nowMs() + load.seconds * 1000;
    return runWhile(load, { choose: put, goesOn: () => nodeClock.nowMs() < untilMs });
  });
  const errors = await withClient(load, (client) => checkCompacted(client, first));
  return { ...result, errors: sumOfErrors(result.errors, errors) };
}

const ANY_KEY = Buffer.from("k");

export async function revisionOf(client: RpcClient): Promise<number> {
  return (await client.range({ key: ANY_KEY })).revision;
}

/** Resolves to the errors. */
async function checkCompacted(client: RpcClient, revision: number): Promise<LoadResult["errors"]> {
  try {
    await client.range({ key: ANY_KEY, revision: revision - 1 });
    return { "a compacted revision can still be read": 1 };
  } catch (error) {
    if (error instanceof BenchError && error.message.includes("compacted")) return {};
    throw error;
  }
}
