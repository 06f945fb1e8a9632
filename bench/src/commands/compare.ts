import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import type { ComparisonOptions } from "../compare/comparison-session.js";
import { type inSession, runComparison } from "../compare/run-comparison.js";
import type { Comparison } from "../compare/run-record.js";
import { parseMembers, settingsOf } from "../compare/settings.js";
import { checkLoadOptions } from "../load/load-options.js";
import { faultsOf } from "../report/conditions.js";
import { renderHtml, renderText } from "../report/render.js";
import {
  CLUSTER_WORKLOADS,
  findWorkloads,
  QUICK_WORKLOADS,
  USUAL_WORKLOADS,
} from "../workloads/catalogue.js";
import type { Workload } from "../workloads/workload.js";
import { loadOptions, type OpenEnded, roundsOf, roundTripOf, targetsOf } from "./flag-values.js";
import type { CommandLine, Flags } from "./flags.js";
import { warnOfIgnoredFlags } from "./ignored-flags.js";
import { interleaved } from "./interleaving.js";
import { catchInterruption } from "./interruption.js";
import { type ReportPaths, reportPaths } from "./output-paths.js";
import { createProgress } from "./progress.js";

/** Rounds count for more than their length: five halve the interval of three. */
const ROUNDS = 5;
const SECONDS = 2;

/** Compares servers as the flags say; returns the exit code. @throws BenchError */
export async function compare({ flags, text }: CommandLine): Promise<number> {
  const paths = reportPaths(flags, "bench-report");
  const load = checkLoad(loadOptions(flags, flags.quick ? {} : { seconds: SECONDS }));
  const members = parseMembers(flags.members ?? "1");
  const chosen = (count: number): Workload[] => workloadsOf(flags, count);
  const settings = members.flatMap((count) => settingsOf([count], chosen(count)));
  warnOfIgnoredFlags(flags, members.flatMap(chosen));
  const roundTripMs = roundTripOf(flags, members);
  const targets = await targetsOf(flags);
  const directory = flags["scratch-dir"] ?? tmpdir();
  const storeBytes = load.keyCount * (load.keyBytes + load.valueBytes);
  const comparison = await withProgress(runComparison, {
    kind: "compare",
    command: text,
    load,
    rounds: roundsOf(flags, flags.quick ? 1 : ROUNDS),
    roundTripMs,
    targets,
    settings: await interleaved(settings, { directory, servers: targets.length, load, storeBytes }),
    isSecure: flags.tls ?? false,
    scratchDir: flags["scratch-dir"],
  });
  return report(comparison, paths);
}

/** Checks the load's options before any server is started. @throws BenchError "USAGE" */
export function checkLoad(load: OpenEnded): OpenEnded {
  checkLoadOptions({ ...load, endpoints: ["to be started"] });
  return load;
}

/** Room for the history of large stores, the most that etcd advises. */
export const QUOTA_ARGS: readonly string[] = ["--quota-backend-bytes", String(8 * 2 ** 30)];

export type Unwatched = Omit<ComparisonOptions, "onStep" | "isInterrupted">;

/**
 * Makes a report while a terminal shows how far it is. A first Ctrl-C ends it after the step under
 * way, with what was measured; a second one ends it at once.
 */
export async function withProgress(
  make: (options: ComparisonOptions) => ReturnType<typeof inSession>,
  options: Unwatched,
): Promise<Comparison> {
  const progress = createProgress();
  const interruption = catchInterruption();
  const { isInterrupted } = interruption;
  try {
    return await make({ ...options, isInterrupted, onStep: progress.onStep });
  } finally {
    interruption.release();
    progress.stop();
  }
}

/** Prints a report and writes its files; returns the exit code. */
export function report(comparison: Comparison, { json, html }: ReportPaths): number {
  console.log(renderText(comparison, process.stdout.columns));
  writeFileSync(json, JSON.stringify(comparison));
  writeFileSync(html, renderHtml(comparison));
  console.log(`Written: ${json}, ${html}`);
  return faultsOf(comparison).length === 0 ? 0 : 1;
}

/** Those that the flags name, else those that suit the size. @throws BenchError "USAGE" */
export function workloadsOf(flags: Flags, members = 1): Workload[] {
  const all = USUAL_WORKLOADS.map((workload) => workload.name);
  const usual = flags.quick ? QUICK_WORKLOADS : members === 1 ? all : CLUSTER_WORKLOADS;
  return findWorkloads(flags.workloads?.split(",") ?? usual);
}
