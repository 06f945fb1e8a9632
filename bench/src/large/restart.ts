import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.js";
import { type LoadResult, resultOf, sumOfErrors } from "../load/load-result.js";
import { SLICE_MS } from "../load/session.js";
import { Tally } from "../load/tally.js";
import { nextChange } from "../objects/cluster-life.js";
import type { ServerControl, StartCost } from "../workloads/workload.js";
import { checkObjects } from "./check-objects.js";
import { runObjectLoad } from "./object-load.js";
import type { Phase, PhaseContext } from "./phase.js";

/** Stops the server as an operator does, and starts it again. */
export const RESTART: Phase = {
  name: "restart",
  title: "restart after an orderly stop, to the first linearizable answer",
  run: (context) => runRestart(context, (server) => server.restart()),
};

/** Changes right before the server is killed: its log is ahead of its store then. */
const CHANGES = 500;

/** Kills the server as soon as it has answered the last of some changes, and starts it again. */
export const CRASH: Phase = {
  name: "crash",
  title: "restart after a SIGKILL, to the first linearizable answer",
  async run(context) {
    const { load, objects } = context;
    const prng = createPrng(load.seed + 3);
    let left = CHANGES;
    const choose = () => nextChange(objects, prng);
    const changes = await runObjectLoad({ load, choose, goesOn: () => --left > 0 });
    const result = await runRestart(context, (server) => server.crash());
    return { ...result, errors: sumOfErrors(changes.errors, result.errors) };
  },
};

async function runRestart(
  context: PhaseContext,
  restart: (server: ServerControl) => Promise<StartCost>,
): Promise<LoadResult> {
  const { load, server, objects } = context;
  if (server === undefined) throw new BenchError("CHECK", "only a server of our own is restarted");
  const tally = new Tally(SLICE_MS);
  tally.measure(0, Number.POSITIVE_INFINITY);
  const startMs = nodeClock.nowMs();
  const { readyMs, cpuMs } = await restart(server);
  const stopMs = nodeClock.nowMs() - startMs - readyMs;
  tally.success(0, readyMs);
  const errors = await checkObjects(load, objects);
  const seconds = readyMs / 1000;
  return {
    ...resultOf(tally, { seconds, untilMs: 0, unit: "keys", count: objects.live }),
    errors,
    timeline: [],
    figures: { readyMs, cpuMs, stopMs },
  };
}
