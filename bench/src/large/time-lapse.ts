import { nodeClock } from "@kvorum/base/node";
import { runClosedLoop } from "../load/closed-loop.ts";
import { connectAll } from "../load/connect-all.ts";
import { type LoadResult, resultOf } from "../load/load-result.ts";
import { Tally } from "../load/tally.ts";
import { RpcClient } from "../workloads/rpc-client.ts";
import { changesOf, SLICE_MS } from "./object-load.ts";
import type { Phase, PhaseContext } from "./phase.ts";
import { MINUTE_CHANGES } from "./updates.ts";

/** Part of the last minute's idle time: an engine may release space before it is measured. */
const LAST_REST_MS = 30_000;

/**
 * The changes and compactions of `updatesFor` without the idle time between them. Changes and
 * compactions take turns: in real time few changes arrive during a compaction, but at full speed
 * minutes' worth would arrive, and stay on the disk.
 */
export function timeLapseOf(minutes: number): Phase {
  return {
    name: "updates",
    title: `the changes and compactions of ${minutes} minutes, in turns and as fast as they go`,
    run: (context) => runTimeLapse(context, minutes),
  };
}

async function runTimeLapse(context: PhaseContext, minutes: number): Promise<LoadResult> {
  const { objects } = context;
  let changes = 0;
  const { load, choose } = changesOf(context, 2, () => changes++);
  const connections = await connectAll(load);
  const tally = new Tally(SLICE_MS);
  const startMs = nodeClock.nowMs();
  tally.measure(startMs, Number.POSITIVE_INFINITY);
  let longestCompactionMs = 0;
  try {
    const client = new RpcClient(connections[0]!);
    for (let minute = 0; minute < minutes; minute++) {
      const { revision } = objects;
      const goesOn = (): boolean => changes < Math.min(minute + 1, minutes) * MINUTE_CHANGES;
      await runClosedLoop({ connections, streams: load.streams, choose, tally, goesOn });
      const compactionStartMs = nodeClock.nowMs();
      await client.compact(revision);
      longestCompactionMs = Math.max(longestCompactionMs, nodeClock.nowMs() - compactionStartMs);
    }
  } finally {
    for (const connection of connections) connection.close();
  }
  const untilMs = nodeClock.nowMs();
  const restMs = LAST_REST_MS * Math.min(1, minutes);
  await new Promise<void>((resolve) => nodeClock.after(restMs, resolve));
  const figures = { dataBytes: objects.liveBytes, longestCompactionMs };
  return resultOf(tally, { seconds: (untilMs - startMs) / 1000, untilMs, figures });
}
