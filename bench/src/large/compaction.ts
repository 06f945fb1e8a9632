import { type LoadResult, sumOfErrors } from "../load/load-result.ts";
import { withClient } from "../workloads/rpc-client.ts";
import { duringCall, STEADY_ALONE_SECONDS, STEADY_RATE_PER_SECOND } from "./disturbance.ts";
import { changesOf, forCalls, forSeconds, runObjectLoad } from "./object-load.ts";
import type { Phase, PhaseContext } from "./phase.ts";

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
  const { choose } = changesOf(context, ratePerSecond ?? 0);
  const changes = await runObjectLoad({ load: context.load, choose, goesOn: forCalls(CHANGES) });
  const normal =
    ratePerSecond === undefined
      ? changes
      : await runObjectLoad({ load, choose, goesOn: forSeconds(STEADY_ALONE_SECONDS) });
  const result = await duringCall(normal, { load, choose }, (onBegin) =>
    withClient(load, async (client) => {
      onBegin();
      await client.compact(objects.revision);
      return {};
    }),
  );
  const { tookMs, ...figures } = result.figures;
  return {
    ...result,
    errors: normal === changes ? result.errors : sumOfErrors(changes.errors, result.errors),
    figures: { ...figures, compactionMs: tookMs!, dataBytes: objects.liveBytes },
  };
}
