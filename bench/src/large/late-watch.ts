import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { connectAll } from "../load/connect-all.js";
import { type LoadResult, sumOfErrors } from "../load/load-result.js";
import type { Operation } from "../load/operation.js";
import { nextChange } from "../objects/cluster-life.js";
import { RpcClient } from "../workloads/rpc-client.js";
import { REGISTRY } from "./check-objects.js";
import { runObjectLoad } from "./object-load.js";
import { ObjectWatch } from "./object-watch.js";
import type { Phase, PhaseContext } from "./phase.js";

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
    run: (context) => runLateWatch(context, backlog),
  };
}

async function runLateWatch({ load, objects }: PhaseContext, backlog: number): Promise<LoadResult> {
  const [connection] = await connectAll(load, 1);
  try {
    const { header } = await new RpcClient(connection!).range({ key: REGISTRY.key });
    const watch = new ObjectWatch(objects);
    const prng = createPrng(load.seed + 3);
    let begun = 0;
    const choose = (): Operation => {
      begun++;
      watch.changeBegins();
      return nextChange(objects, prng);
    };
    const before = objects.putBytes;
    const missed = await runObjectLoad({ load, choose, goesOn: () => begun < backlog });
    const startMs = nodeClock.nowMs();
    await watch.open(connection!, header!.revision + 1);
    // The changes under way, and as many whose events are.
    const lagMax = 2 * load.connections * load.streams;
    const goesOn = () => begun - watch.events > lagMax && begun < (1 + BACKLOGS_MAX) * backlog;
    const changes = await runObjectLoad({ load, choose, goesOn });
    await watch.until(missed.count + changes.count);
    const catchUpMs = nodeClock.nowMs() - startMs;
    return {
      ...changes,
      errors: sumOfErrors(missed.errors, changes.errors, watch.faults),
      putBytes: objects.putBytes - before,
      figures: { catchUpMs, eventsPerSecond: watch.events / (catchUpMs / 1000) },
    };
  } finally {
    connection!.close();
  }
}
