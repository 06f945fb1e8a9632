import { createPrng } from "@kvorum/base";
import { connectAll } from "../load/connect-all.js";
import { type LoadResult, sumOfErrors } from "../load/load-result.js";
import { nextChange } from "../objects/cluster-life.js";
import { RpcClient } from "../workloads/rpc-client.js";
import {
  beside,
  joinedWithBefore,
  STEADY_ALONE_SECONDS,
  STEADY_RATE_PER_SECOND,
} from "./disturbance.js";
import { forSeconds, runObjectLoad } from "./object-load.js";
import type { Phase, PhaseContext } from "./phase.js";

/** Changes before the compaction, most of which leave a revision that it removes. */
const CHANGES = 100_000;

/**
 * Makes 100,000 changes, then compacts them away while changes continue as fast as the server
 * allows. The result covers the compaction; its figures compare it with the time before.
 */
export const COMPACTION: Phase = {
  name: "compaction",
  title: "the changes of a cluster, alone and during a compaction",
  run: (context) => runCompaction(context, undefined),
};

/** The same at a rate that leaves the server room, as a cluster has it most of the time. */
export const STEADY_COMPACTION: Phase = {
  name: "compaction-steady",
  title: `a compaction, with ${STEADY_RATE_PER_SECOND} changes a second beside it`,
  run: (context) => runCompaction(context, STEADY_RATE_PER_SECOND),
};

async function runCompaction(
  context: PhaseContext,
  ratePerSecond: number | undefined,
): Promise<LoadResult> {
  const { objects } = context;
  const load = { ...context.load, ratePerSecond };
  const prng = createPrng(load.seed + (ratePerSecond ?? 0));
  const choose = () => nextChange(objects, prng);
  const before = objects.putBytes;
  let left = CHANGES;
  const changes = await runObjectLoad({ load: context.load, choose, goesOn: () => --left > 0 });
  const normal =
    ratePerSecond === undefined
      ? changes
      : await runObjectLoad({ load, choose, goesOn: forSeconds(STEADY_ALONE_SECONDS) });
  const disturbed = await beside({ load, choose }, (onBegin) => compact(context, onBegin));
  const { result, tookMs } = disturbed;
  const joined = joinedWithBefore(normal, disturbed);
  return {
    ...joined,
    errors: normal === changes ? joined.errors : sumOfErrors(changes.errors, joined.errors),
    putBytes: objects.putBytes - before,
    figures: {
      undisturbedPerSecond: normal.ratePerSecond,
      undisturbedP99Us: normal.latency.p99Us,
      rateShare: result.ratePerSecond / normal.ratePerSecond,
      p99Ratio: result.latency.p99Us / normal.latency.p99Us,
      compactionMs: tookMs,
      dataBytes: objects.liveBytes,
    },
  };
}

async function compact({ load, objects }: PhaseContext, onBegin: () => void): Promise<void> {
  const [connection] = await connectAll(load, 1);
  onBegin();
  await new RpcClient(connection!).compact(objects.revision).finally(() => connection!.close());
}
