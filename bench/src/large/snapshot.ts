import { createPrng } from "@kvorum/base";
import type { LoadResult } from "../load/load-result.js";
import { nextChange } from "../objects/cluster-life.js";
import { runTeam } from "../workloads/generator-team.js";
import { SNAPSHOT_SAVE } from "../workloads/maintenance.js";
import {
  beside,
  joinedWithBefore,
  STEADY_ALONE_SECONDS,
  STEADY_RATE_PER_SECOND,
} from "./disturbance.js";
import { forSeconds, runObjectLoad } from "./object-load.js";
import type { Phase, PhaseContext } from "./phase.js";

/** Saves a snapshot while the cluster lives at a steady rate; the latencies are of its changes. */
export const SNAPSHOT: Phase = {
  name: "snapshot",
  title: `snapshot save, with ${STEADY_RATE_PER_SECOND} changes a second beside it`,
  run: runSnapshot,
};

async function runSnapshot(context: PhaseContext): Promise<LoadResult> {
  const { objects } = context;
  const load = { ...context.load, ratePerSecond: STEADY_RATE_PER_SECOND };
  const prng = createPrng(load.seed + 1);
  const choose = () => nextChange(objects, prng);
  const before = objects.putBytes;
  const goesOn = forSeconds(STEADY_ALONE_SECONDS);
  const normal = await runObjectLoad({ load, choose, goesOn });
  // In a process of its own: here each answer would wait behind the hashing of what has arrived.
  const receiver = { workload: SNAPSHOT_SAVE.name, load, index: 0, size: 1 };
  const disturbed = await beside({ load, choose }, (onConnected) =>
    runTeam([receiver], { onConnected }),
  );
  const { result, answer, tookMs } = disturbed;
  return {
    ...joinedWithBefore(normal, disturbed),
    putBytes: objects.putBytes - before,
    figures: {
      undisturbedP99Us: normal.latency.p99Us,
      p99Ratio: result.latency.p99Us / normal.latency.p99Us,
      snapshotBytes: answer.count,
      tookMs,
    },
  };
}
