import { BenchError } from "../../bench-error.ts";
import type { Comparison } from "../../compare/run-record.ts";
import { baselineOf } from "../../report/baseline.ts";
import { roundsRun } from "../../report/conditions.ts";
import { words } from "../../report/html/words.ts";
import { readReport } from "../../report/read-report.ts";
import { numberOf } from "../command-line/flag-values.ts";
import type { Flags } from "../command-line/flags.ts";

/** What is known of a report before anything is measured. */
interface Outline extends Pick<Comparison, "kind" | "options"> {
  readonly targets: readonly { readonly name: string }[];
  readonly workloads: readonly { readonly name: string }[];
}

/** Options in which two runs of one load may differ. */
const INCIDENTAL = ["rounds", "runs", "tookSeconds", "seed"];
/** With fewer, the intervals are so wide that hardly any loss would be clear. */
const GATE_ROUNDS_MIN = 3;

/**
 * Reads `--baseline`, and checks that it fits, so that a wrong one costs no run.
 * @returns what adds the changes to the finished report
 * @throws BenchError "USAGE"
 */
export function baselineFor(flags: Flags, now: Outline): (report: Comparison) => Comparison {
  if (flags.baseline === undefined) return (report) => report;
  const before = readReport(flags.baseline, "baseline");
  const failBelow = numberOf(flags, "fail-below");
  if (failBelow !== undefined && !(failBelow > 0 && failBelow <= 1)) {
    throw new BenchError(
      "USAGE",
      `--fail-below ${failBelow}: must be above 0 and at most 1, such as 0.9`,
    );
  }
  const fault = otherLoad(now, before) ?? (failBelow === undefined ? undefined : gap(now, before));
  if (fault !== undefined) throw new BenchError("USAGE", `--baseline ${flags.baseline} ${fault}`);
  return (report) => ({ ...report, baseline: baselineOf(report, before, failBelow) });
}

function otherLoad(now: Outline, before: Comparison): string | undefined {
  const remedy = "repeat its command, or make a new baseline";
  if ((now.kind ?? "compare") !== (before.kind ?? "compare"))
    return `is of another command: ${remedy}`;
  const differences = Object.keys({ ...before.options, ...now.options })
    .filter((name) => !INCIDENTAL.includes(name) && before.options[name] !== now.options[name])
    .map(
      (name) =>
        `${words(name)} ${before.options[name] ?? "none"}, not ${now.options[name] ?? "none"}`,
    );
  return differences.length === 0 ? undefined : `has ${differences.join("; ")}: ${remedy}`;
}

/** Why a gate could not hold everything that is measured to the baseline. */
function gap(now: Outline, before: Comparison): string | undefined {
  const missing = (["targets", "workloads"] as const).flatMap((list) =>
    now[list]
      .map(({ name }) => name)
      .filter((name) => !before[list].some((one) => one.name === name)),
  );
  if (missing.length > 0) {
    return `has no figures of ${missing.join(", ")}: leave that out, or make a new baseline`;
  }
  const rounds = [roundsRun(before), Number(now.options.rounds)];
  if (Math.min(...rounds) >= GATE_ROUNDS_MIN) return undefined;
  return `and this run have ${rounds.join(" and ")} rounds: --fail-below needs ${GATE_ROUNDS_MIN} in both`;
}
