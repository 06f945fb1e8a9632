import type { LoadResult } from "../load/load-result.ts";
import { runTeam } from "../workloads/generators/generator-team.ts";
import { SNAPSHOT_SAVE } from "../workloads/maintenance/maintenance.ts";
import { duringCall, STEADY_ALONE_SECONDS, STEADY_RATE_PER_SECOND } from "./disturbance.ts";
import { changesOf, forSeconds, runObjectLoad } from "./object-load.ts";
import type { Phase, PhaseContext } from "./phase.ts";

/** Saves a snapshot while the cluster lives at a steady rate; the latencies are of its changes. */
export const SNAPSHOT: Phase = {
  name: "snapshot",
  title: `snapshot save, with ${STEADY_RATE_PER_SECOND} changes a second beside it`,
  run: runSnapshot,
};

async function runSnapshot(context: PhaseContext): Promise<LoadResult> {
  const load = { ...context.load, ratePerSecond: STEADY_RATE_PER_SECOND };
  const { choose } = changesOf(context, 1);
  const normal = await runObjectLoad({ load, choose, goesOn: forSeconds(STEADY_ALONE_SECONDS) });
  // In a process of its own: here each response would wait behind the hashing of what has arrived.
  const receiver = { workload: SNAPSHOT_SAVE.name, load, index: 0, size: 1 };
  return duringCall(normal, { load, choose }, async (onConnected) => ({
    snapshotBytes: (await runTeam([receiver], { onConnected })).count,
  }));
}
