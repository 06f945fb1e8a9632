import { nodeClock } from "@kvorum/base/node";
import { p99Of } from "../load/latency-histogram.ts";
import { type LoadResult, sumOfErrors } from "../load/load-result.ts";
import { type RpcClient, withClient } from "../workloads/rpc-client.ts";
import { changesOf, forCalls, runObjectLoad } from "./object-load.ts";
import { ObjectWatch } from "./object-watch.ts";
import type { Phase, PhaseContext } from "./phase.ts";

/**
 * Changes as an API server meets them: it watches all with `prev_kv`, so that each one makes the server
 * read the value before it. The rate counts the time until the watch has the last event.
 */
export function watchedChanges(count = 50_000): Phase {
  return {
    name: "watched",
    title: "the changes of a cluster, with a watch that gets each old value",
    run: (context) => withClient(context.load, (client) => runWatched(context, client, count)),
  };
}

async function runWatched(
  context: PhaseContext,
  client: RpcClient,
  count: number,
): Promise<LoadResult> {
  const watch = new ObjectWatch(context.objects);
  await watch.open(client.connection);
  const { load, choose } = changesOf(context, 2, () => watch.changeBegins());
  const startMs = nodeClock.nowMs();
  const changes = await runObjectLoad({ load, choose, goesOn: forCalls(count) });
  const faults = await watch.until(changes.count);
  return {
    ...changes,
    ratePerSecond: changes.count / ((nodeClock.nowMs() - startMs) / 1000),
    errors: sumOfErrors(changes.errors, faults),
    figures: { eventP99Us: p99Of(watch.tally.latencies.summary()) },
  };
}
