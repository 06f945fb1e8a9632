import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { connectAll } from "../load/connect-all.js";
import { type LoadResult, sumOfErrors } from "../load/load-result.js";
import type { Operation } from "../load/operation.js";
import { nextChange } from "../objects/cluster-life.js";
import { runObjectLoad } from "./object-load.js";
import { ObjectWatch } from "./object-watch.js";
import type { Phase, PhaseContext } from "./phase.js";

/**
 * Changes as an API server meets them: it watches all with `prev_kv`, so that each one makes the server
 * read the value before it. The rate counts the time until the watch has the last event.
 */
export function watchedChanges(count = 50_000): Phase {
  return {
    name: "watched",
    title: "the changes of a cluster, with a watch that gets each old value",
    run: (context) => runWatched(context, count),
  };
}

async function runWatched({ load, objects }: PhaseContext, count: number): Promise<LoadResult> {
  const [connection] = await connectAll(load, 1);
  try {
    const watch = new ObjectWatch(objects);
    await watch.open(connection!);
    const prng = createPrng(load.seed + 2);
    const choose = (): Operation => {
      watch.changeBegins();
      return nextChange(objects, prng);
    };
    const before = objects.putBytes;
    const startMs = nodeClock.nowMs();
    let left = count;
    const changes = await runObjectLoad({ load, choose, goesOn: () => --left > 0 });
    await watch.until(changes.count);
    return {
      ...changes,
      ratePerSecond: changes.count / ((nodeClock.nowMs() - startMs) / 1000),
      errors: sumOfErrors(changes.errors, watch.faults),
      putBytes: objects.putBytes - before,
      figures: { eventP99Us: watch.latencies.summary().p99Us },
    };
  } finally {
    connection!.close();
  }
}
