import type { Workload } from "../workloads/workload.js";
import type { Flags } from "./flags.js";
import { warn } from "./warn.js";

/** Names the workloads that set their own pace or shape, where the flags ask for another. */
export function warnOfIgnoredFlags(flags: Flags, workloads: readonly Workload[]): void {
  const warnOf = (text: string, ignores: (workload: Workload) => boolean | undefined): void => {
    const names = new Set(workloads.filter(ignores).map(({ name }) => name));
    if (names.size > 0) warn(`${text} on ${[...names].join(", ")}`);
  };
  const hasRate = flags.rate !== undefined;
  if (hasRate) warnOf("--rate has no effect", ({ takesRate }) => !takesRate);
  if (flags.streams !== undefined) {
    // An open loop has as many calls under way as the server's pace leaves.
    warnOf("--streams has no effect", (one) => !one.takesStreams || (hasRate && one.takesRate));
  }
  if (flags.connections !== undefined) {
    warnOf("--connections has no effect", ({ hasFixedConnections }) => hasFixedConnections);
    for (const max of new Set(workloads.map(({ connectionsMax }) => connectionsMax))) {
      if (max === undefined || largest(flags.connections) <= max) continue;
      warnOf(`--connections has no effect above ${max}`, (one) => one.connectionsMax === max);
    }
  }
  if (largest(flags.processes) > 1)
    warnOf("--processes has no effect", ({ canSplit }) => !canSplit);
}

/** The largest number of a flag, which may be a sweep's list. */
function largest(list = "0"): number {
  return Math.max(...list.split(",").map(Number));
}
