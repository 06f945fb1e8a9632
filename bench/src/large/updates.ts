import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { connectAll } from "../load/connect-all.js";
import type { LoadResult } from "../load/load-result.js";
import { nextChange } from "../objects/cluster-life.js";
import { RpcClient } from "../workloads/rpc-client.js";
import { runObjectLoad } from "./object-load.js";
import type { Phase, PhaseContext } from "./phase.js";

/** Changes a second: a cluster of some thousand nodes. */
const RATE_PER_SECOND = 500;
export const MINUTE_CHANGES = 60 * RATE_PER_SECOND;
/** How often it is looked whether a compaction is due. */
const POLL_MS = 20;

/**
 * Changes the cluster for `minutes`, compacting once a minute; then disk and memory are measured.
 */
export function updatesFor(minutes: number): Phase {
  return {
    name: "updates",
    title: `${minutes} minutes of changes, ${RATE_PER_SECOND} a second, with a compaction a minute`,
    run: (context) => runUpdates(context, minutes),
  };
}

/** The cluster's own time, which goes by its changes. */
interface Life {
  changes: number;
  isOver: boolean;
}

async function runUpdates(context: PhaseContext, minutes: number): Promise<LoadResult> {
  const { objects } = context;
  const load = { ...context.load, ratePerSecond: RATE_PER_SECOND };
  const prng = createPrng(load.seed + 2);
  const before = objects.putBytes;
  const life: Life = { changes: 0, isOver: false };
  const choose = () => {
    life.changes++;
    return nextChange(objects, prng);
  };
  const goesOn = (): boolean => life.changes < minutes * MINUTE_CHANGES;
  const [result, longestMs] = await Promise.all([
    runObjectLoad({ load, choose, goesOn }).finally(() => {
      life.isOver = true;
    }),
    compactEachMinute(context, life),
  ]);
  return {
    ...result,
    putBytes: objects.putBytes - before,
    figures: { dataBytes: objects.liveBytes, longestCompactionMs: longestMs },
  };
}

/**
 * Compacts as the API server does: up to the revision of one period earlier. Resolves to the
 * duration of the longest compaction.
 */
async function compactEachMinute({ load, objects }: PhaseContext, life: Life): Promise<number> {
  const [connection] = await connectAll(load, 1);
  const client = new RpcClient(connection!);
  let longestMs = 0;
  try {
    let known = objects.revision;
    for (let due = MINUTE_CHANGES; !life.isOver; ) {
      await new Promise<void>((resolve) => nodeClock.after(POLL_MS, resolve));
      if (life.changes < due && !life.isOver) continue;
      due = life.changes + MINUTE_CHANGES;
      const revision = known;
      known = objects.revision;
      const startMs = nodeClock.nowMs();
      await client.compact(revision);
      longestMs = Math.max(longestMs, nodeClock.nowMs() - startMs);
    }
    return longestMs;
  } finally {
    connection!.close();
  }
}
