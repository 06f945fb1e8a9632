import { nodeClock } from "@kvorum/base/node";
import { type LoadResult, sumOfErrors } from "../load/load-result.ts";
import { type RpcClient, withClient } from "../workloads/rpc-client.ts";
import { REGISTRY } from "./check-objects.ts";
import { changesOf, runObjectLoad } from "./object-load.ts";
import { ObjectWatch } from "./object-watch.ts";
import type { Phase, PhaseContext } from "./phase.ts";

/** If the watch is still behind after this many times its backlog, the changes end. */
const BACKLOGS_MAX = 3;

/**
 * An API server that comes back: its watch begins `backlog` changes in the past, while changes go on
 * at full speed until it has caught up. Optional, since the time and the store's growth depend on that.
 */
export function lateWatch(backlog = 50_000): Phase {
  return {
    name: "late-watch",
    title: "the changes of a cluster, while a watch from the past catches up",
    isOptional: true,
    run: (context) => withClient(context.load, (client) => runLateWatch(context, client, backlog)),
  };
}

async function runLateWatch(
  context: PhaseContext,
  client: RpcClient,
  backlog: number,
): Promise<LoadResult> {
  const { header } = await client.range({ key: REGISTRY.key });
  const watch = new ObjectWatch(context.objects);
  let begun = 0;
  const { load, choose } = changesOf(context, 3, () => {
    begun++;
    watch.changeBegins();
  });
  const missed = await runObjectLoad({ load, choose, goesOn: () => begun < backlog });
  const startMs = nodeClock.nowMs();
  await watch.open(client.connection, header!.revision + 1);
  // The changes under way, and as many whose events are.
  const lagMax = 2 * load.connections * load.streams;
  const goesOn = () => begun - watch.events > lagMax && begun < (1 + BACKLOGS_MAX) * backlog;
  const changes = await runObjectLoad({ load, choose, goesOn });
  const faults = await watch.until(missed.count + changes.count);
  const catchUpMs = nodeClock.nowMs() - startMs;
  return {
    ...changes,
    errors: sumOfErrors(missed.errors, changes.errors, faults),
    figures: { catchUpMs, eventsPerSecond: watch.events / (catchUpMs / 1000) },
  };
}
