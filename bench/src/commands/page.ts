import { BenchError } from "../bench-error.ts";
import { failsGate } from "../report/baseline.ts";
import { faultsOf } from "../report/conditions.ts";
import { joinReports } from "../report/join-reports.ts";
import { readReports } from "../report/read-report.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { checkOutputs } from "./command-line/output-paths.ts";
import { baselineFor } from "./measuring/baseline.ts";
import { publish } from "./measuring/publish.ts";

/**
 * Prints and draws a report again, or several of one measurement as one; returns the exit code.
 * @throws BenchError "USAGE"
 */
export async function page({ flags }: CommandLine): Promise<number> {
  const from = flags.from!;
  const html = flags.html ?? from[0]!.replace(/(\.json)?$/, ".html");
  checkOutputs({ ...flags, html });
  const [report, other] = joinReports(readReports(from));
  if (report === undefined || other !== undefined) {
    const differ = "differ in their commit, machine, servers or load";
    throw new BenchError("USAGE", `${from.join(", ")} ${differ}, so their rounds can't be pooled`);
  }
  const compared = baselineFor(flags, report)(report);
  publish(compared, { ...flags, html });
  return flags["fail-below"] !== undefined && (failsGate(compared) || faultsOf(compared).length > 0)
    ? 1
    : 0;
}
