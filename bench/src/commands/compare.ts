import { parseMembers, settingsOf } from "../compare/settings.js";
import {
  CLUSTER_WORKLOADS,
  findWorkloads,
  QUICK_WORKLOADS,
  USUAL_WORKLOADS,
} from "../workloads/catalogue.js";
import type { Workload } from "../workloads/workload.js";
import type { CommandLine } from "./command-line.js";
import { loadOptions, roundTripOf, scratchOf, targetsOf } from "./flag-values.js";
import type { Flags } from "./flags.js";
import { warnOfIgnoredFlags } from "./ignored-flags.js";
import { interleaved } from "./interleaving.js";
import { measureAndReport } from "./measure.js";

/** Compares servers as the flags say; returns the exit code. @throws BenchError */
export async function compare(line: CommandLine): Promise<number> {
  const { flags, given } = line;
  const load = loadOptions(flags);
  const members = parseMembers(flags.members!);
  const chosen = (count: number): Workload[] => workloadsOf(flags, count);
  const planned = members.flatMap((count) => settingsOf([count], chosen(count)));
  warnOfIgnoredFlags(given, members.flatMap(chosen));
  const roundTripMs = roundTripOf(flags, members);
  const targets = await targetsOf(flags);
  const storeBytes = load.keyCount * (load.keyBytes + load.valueBytes);
  const footprint = { directory: scratchOf(flags), servers: targets.length, load, storeBytes };
  const settings = await interleaved(planned, footprint);
  return measureAndReport(line, { kind: "compare", load, roundTripMs, targets, settings });
}

/** Those that the flags name, else those that suit the size. @throws BenchError "USAGE" */
export function workloadsOf(flags: Flags, members = 1): Workload[] {
  const all = USUAL_WORKLOADS.map((workload) => workload.name);
  const usual = flags.quick ? QUICK_WORKLOADS : members === 1 ? all : CLUSTER_WORKLOADS;
  return findWorkloads(flags.workloads?.split(",") ?? usual);
}
