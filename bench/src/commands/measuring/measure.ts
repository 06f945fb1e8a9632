import type { ComparisonOptions } from "../../compare/comparison-session.ts";
import { describeOptions } from "../../compare/describe.ts";
import { runComparison } from "../../compare/run-comparison.ts";
import { failsGate } from "../../report/baseline.ts";
import { faultsOf } from "../../report/conditions.ts";
import type { ReportKind } from "../../report/kinds.ts";
import type { CommandLine } from "../command-line/command-line.ts";
import { roundsOf } from "../command-line/flag-values.ts";
import { baselineFor } from "./baseline.ts";
import { catchInterruption } from "./interruption.ts";
import { createProgress } from "./progress.ts";
import { publish } from "./publish.ts";

/** What a command measures. The rest of the options follows from its command line. */
export interface Plan extends Partial<ComparisonOptions> {
  readonly kind: ReportKind;
  readonly targets: ComparisonOptions["targets"];
  readonly settings: ComparisonOptions["settings"];
  readonly load: ComparisonOptions["load"];
}

/** Room for the past revisions of large stores, the most that etcd advises. */
export const QUOTA_BYTES = 8 * 2 ** 30;
export const QUOTA_ARGS: readonly string[] = ["--quota-backend-bytes", String(QUOTA_BYTES)];

/**
 * Measures, prints the report and writes its files; returns the exit code. A first Ctrl-C ends the
 * run after the current step, with what was measured; a second one ends it at once.
 */
export async function measureAndReport(
  { flags, text }: CommandLine,
  plan: Plan,
  run = runComparison,
): Promise<number> {
  const asked = {
    command: text,
    rounds: roundsOf(flags),
    isSecure: flags.tls ?? false,
    isRunning: flags.endpoint !== undefined,
    scratchDir: flags["scratch-dir"],
    ...plan,
  };
  const workloads = plan.settings.flatMap(({ rows }) => rows);
  const withBaseline = baselineFor(flags, { ...plan, workloads, options: describeOptions(asked) });
  const { onStep, stop } = createProgress(timedSeconds(asked));
  const { isInterrupted, release } = catchInterruption();
  const measured = await run({ ...asked, isInterrupted, onStep }).finally(() => {
    release();
    stop();
  });
  const report = withBaseline(measured);
  publish(report, flags);
  return faultsOf(report).length > 0 || failsGate(report) ? 1 : 0;
}

/** The seconds of the loads whose length is set, which the whole run takes at least. */
function timedSeconds({ settings, load, targets, rounds }: Plan & { rounds: number }): number {
  const loads = settings
    .flatMap(({ rows }) => rows)
    .filter(({ workload }) => workload.takesStreams || workload.canSplit)
    .map((row) => ({ ...load, ...row.load }));
  const once = loads.reduce((sum, { warmupSeconds, seconds }) => sum + warmupSeconds + seconds, 0);
  return once * targets.length * rounds;
}
