import { nodeClock } from "@kvorum/base/node";
import { type LoadResult, sumOfErrors, timedResult } from "../load/load-result.ts";
import { ownServer } from "../workloads/workload.ts";
import { checkObjects } from "./check-objects.ts";
import { changesOf, forCalls, runObjectLoad } from "./object-load.ts";
import type { Phase, PhaseContext } from "./phase.ts";

/** Stops the server as an operator does, and starts it again. */
export const RESTART: Phase = {
  name: "restart",
  title: "restart after an orderly stop, to the first linearizable answer",
  run: (context) => runRestart(context, "restart"),
};

/** Changes right before the server is killed: its log is ahead of its store then. */
const CHANGES = 500;

/** Kills the server once it has acknowledged the last of some changes, and starts it again. */
export const CRASH: Phase = {
  name: "crash",
  title: "restart after a SIGKILL, to the first linearizable answer",
  async run(context) {
    const changes = await runObjectLoad({ ...changesOf(context, 3), goesOn: forCalls(CHANGES) });
    const result = await runRestart(context, "crash");
    return { ...result, errors: sumOfErrors(changes.errors, result.errors) };
  },
};

async function runRestart(context: PhaseContext, how: "restart" | "crash"): Promise<LoadResult> {
  const { load, objects } = context;
  const startMs = nodeClock.nowMs();
  const { readyMs, cpuMs } = await ownServer(context)[how]();
  const figures = { readyMs, cpuMs, stopMs: nodeClock.nowMs() - startMs - readyMs };
  const errors = await checkObjects(load, objects);
  return timedResult([readyMs], { unit: "keys", count: objects.live, errors, figures });
}
