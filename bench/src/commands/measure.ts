import type { ComparisonOptions } from "../compare/comparison-session.js";
import { runComparison } from "../compare/run-comparison.js";
import type { Comparison } from "../compare/run-record.js";
import { faultsOf } from "../report/conditions.js";
import type { ReportKind } from "../report/kinds.js";
import type { CommandLine } from "./command-line.js";
import { roundsOf } from "./flag-values.js";
import { catchInterruption } from "./interruption.js";
import { createProgress } from "./progress.js";
import { publish } from "./publish.js";

/** What a command measures. The rest of the options follows from its command line. */
export interface Plan extends Partial<ComparisonOptions> {
  readonly kind: ReportKind;
  readonly targets: ComparisonOptions["targets"];
  readonly settings: ComparisonOptions["settings"];
  readonly load: ComparisonOptions["load"];
}

/** Room for the history of large stores, the most that etcd advises. */
export const QUOTA_BYTES = 8 * 2 ** 30;
export const QUOTA_ARGS: readonly string[] = ["--quota-backend-bytes", String(QUOTA_BYTES)];

/** Measures, prints the report and writes its files; returns the exit code. */
export async function measureAndReport(
  line: CommandLine,
  plan: Plan,
  run = runComparison,
): Promise<number> {
  const report = await measure(line, plan, run);
  publish(report, line.flags);
  return faultsOf(report).length === 0 ? 0 : 1;
}

/**
 * Makes a report while a terminal shows how far it is. A first Ctrl-C ends it after the current
 * step, with what was measured; a second one ends it at once.
 */
export async function measure(
  { flags, text }: CommandLine,
  plan: Plan,
  run = runComparison,
): Promise<Comparison> {
  const asked = { command: text, rounds: roundsOf(flags), isSecure: flags.tls ?? false };
  const { onStep, stop } = createProgress();
  const { isInterrupted, release } = catchInterruption();
  try {
    return await run({
      ...asked,
      scratchDir: flags["scratch-dir"],
      isInterrupted,
      onStep,
      ...plan,
    });
  } finally {
    release();
    stop();
  }
}
