import { nodeClock } from "@kvorum/base/node";
import type { LoadResult } from "../load/load-result.ts";
import { type RpcClient, withClient } from "../workloads/rpc-client.ts";
import { changesOf, runObjectLoad } from "./object-load.ts";
import type { Phase, PhaseContext } from "./phase.ts";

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
  const life: Life = { changes: 0, isOver: false };
  const { choose } = changesOf(context, 2, () => life.changes++);
  const goesOn = (): boolean => life.changes < minutes * MINUTE_CHANGES;
  const [result, longestMs] = await Promise.all([
    runObjectLoad({ load, choose, goesOn }).finally(() => {
      life.isOver = true;
    }),
    withClient(load, (client) => compactEachMinute(context, client, life)),
  ]);
  return { ...result, figures: { dataBytes: objects.liveBytes, longestCompactionMs: longestMs } };
}

/**
 * Compacts as the API server does: up to the revision of one period earlier. Resolves to the
 * duration of the longest compaction.
 */
async function compactEachMinute(
  { objects }: PhaseContext,
  client: RpcClient,
  life: Life,
): Promise<number> {
  let longestMs = 0;
  let known = objects.revision;
  for (let due = MINUTE_CHANGES; !life.isOver;) {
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
}
