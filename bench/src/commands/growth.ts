import { growthSetting, growthStages, runGrowth } from "../compare/run-growth.js";
import { findWorkloads } from "../workloads/catalogue.js";
import type { CommandLine } from "./command-line.js";
import { checkLoad, loadOptions, numberOf, numbersOf, targetsOf } from "./flag-values.js";
import { measureAndReport, type Plan, QUOTA_ARGS } from "./measure.js";

/** Curves over keys and connections; returns the exit code. @throws BenchError */
export async function growth(line: CommandLine): Promise<number> {
  const { keys: _keys, connections: _connections, streams: _streams, ...fixed } = line.flags;
  const keys = numbersOf(line.flags, "keys");
  const connections = numbersOf(line.flags, "connections");
  const streams = numberOf(line.flags, "streams")!;
  const load = loadOptions(fixed);
  for (const keyCount of keys) checkLoad({ ...load, keyCount });
  for (const n of connections) checkLoad({ ...load, connections: n, streams, processes: 1 });
  const workloads = findWorkloads(["put", "range"]);
  const stages = growthStages({ keys, connections, streams, workloads });
  const settings = [growthSetting(stages)];
  const targets = await targetsOf(line.flags, "persistent");
  const plan: Plan = { kind: "growth", load, settings, targets, moreArgs: QUOTA_ARGS };
  return measureAndReport(line, plan, (options) => runGrowth(options, stages));
}
