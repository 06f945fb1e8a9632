import { timedResult } from "../load/load-result.js";
import { ownServer, type StartCost, type Workload } from "./workload.js";

const STARTS = 5;

/** Starts a server on an empty directory, again and again; the rate is starts a second. */
export const START: Workload = {
  name: "start",
  title: "start on an empty directory, to the first linearizable answer",
  needsControl: true,
  hasFixedConnections: true,
  async run(context) {
    const starts: StartCost[] = [];
    while (starts.length < STARTS) starts.push(await ownServer(context).startEmpty());
    const sum = (name: keyof StartCost) => starts.reduce((total, start) => total + start[name], 0);
    const figures = { readyMs: sum("readyMs") / STARTS, startCpuMs: sum("cpuMs") / STARTS };
    const times = starts.map(({ readyMs }) => readyMs);
    const result = timedResult(times, { unit: "starts", figures });
    return { ...result, startedCpuSeconds: sum("cpuMs") / 1000 };
  },
};
