import {
  type Baseline,
  type Change,
  type Comparison,
  isFill,
  type ReportedWorkload,
  STEADY,
} from "../compare/run-record.ts";
import { type Ratio, unpairedRatio, verdictOf } from "../statistics/paired-ratio.ts";
import { isOpenLoop } from "./conditions.ts";
import { formatFinding, shortName } from "./format.ts";
import { CPU, P99, type Quantity, RATE } from "./quantities.ts";
import { runsOf, samplesOf } from "./summary.ts";

type Measure = Pick<Quantity, "of" | "isTooShort">;

const PER_CPU: Measure = { of: (run) => 1 / CPU.of(run)! };

/** How a report's figures have changed since an earlier one of the same load. */
export function baselineOf(now: Comparison, before: Comparison, failBelow?: number): Baseline {
  const yardstick = yardstickOf(now, before);
  const targets = now.targets.map(({ name }) => name).filter((name) => name !== yardstick);
  // In a comparison the fill only prepares a store, in a process that is still cold.
  const rows = now.workloads.filter(({ name }) => now.kind !== "compare" || !isFill(name));
  const changes = rows.flatMap((row) =>
    targets.flatMap((target): Change[] => {
      const workload = row.name;
      // No run is made of what the machine or the engine lacks.
      if ([now, before].every((one) => runsOf(one, workload, target).length === 0)) return [];
      const changeOf = (quantity: Measure): Ratio | undefined => {
        const valuesOf = (report: Comparison): number[] => {
          const own = [...cleanSamples(report, { workload, target }, quantity)];
          if (yardstick === undefined) return own.map(([, value]) => value);
          const divisors = cleanSamples(report, { workload, target: yardstick }, quantity);
          return own.map(([round, value]) => value / divisors.get(round)!).filter(Number.isFinite);
        };
        return unpairedRatio(valuesOf(now), valuesOf(before));
      };
      // A part of a run, or a server that tells no CPU time, has only its rate.
      const perCpu = isPaced(now, row) ? changeOf(PER_CPU) : undefined;
      const speed = perCpu ?? changeOf(RATE);
      return [{ workload, target, speed, p99: changeOf(P99), cpu: changeOf(CPU) }];
    }),
  );
  return { commit: before.commit, startedAt: before.startedAt, yardstick, failBelow, changes };
}

/**
 * An etcd that ran unchanged beside both takes out most of what the machines or their load differ
 * in. An engine would also take out a change that all engines share.
 */
function yardstickOf(now: Comparison, before: Comparison): string | undefined {
  const isIn = ({ targets }: Comparison, name: string, version?: string): boolean =>
    targets.some((one) => one.name === name && one.version === version && one.commandLines?.length);
  const etcdVariables = ({ variables = [] }: Comparison): string =>
    variables.filter((variable) => /^(ETCD_|GO)/.test(variable)).join();
  const isSame = etcdVariables(now) === etcdVariables(before);
  const etcd = now.targets.find(({ backend }) => backend === undefined);
  if (etcd === undefined || now.targets.length === 1 || !isSame) return undefined;
  return [now, before].every((one) => isIn(one, etcd.name, etcd.version)) ? etcd.name : undefined;
}

function isPaced(report: Comparison, { family }: ReportedWorkload): boolean {
  return family === STEADY || isOpenLoop(report);
}

function cleanSamples(
  report: Comparison,
  row: Pick<Change, "workload" | "target">,
  quantity: Measure,
) {
  const runs = runsOf(report, row.workload, row.target);
  return samplesOf(
    runs.filter(({ result }) => Object.keys(result.errors).length === 0),
    quantity,
  );
}

/** What `--fail-below` makes of a change. Noise alone must not fail it, nor a missing figure pass. */
function outcomeOf({ speed }: Change, failBelow: number) {
  if (speed?.interval === undefined) return "FAILED: no figure";
  if (speed.value >= failBelow) return "passed";
  return verdictOf(speed, { isLessBetter: false }) === "worse" ? "FAILED" : "unclear";
}

export function failsGate({ baseline }: Comparison): boolean {
  if (baseline?.failBelow === undefined) return false;
  const { changes, failBelow } = baseline;
  return (
    changes.length === 0 || changes.some((one) => outcomeOf(one, failBelow).startsWith("FAILED"))
  );
}

/** A paragraph, and a table whose first row is its head. */
export function baselineTable(
  baseline: Baseline,
  format: (ratio: Ratio) => string = formatFinding,
) {
  const { commit = "unknown", startedAt, yardstick, failBelow, changes } = baseline;
  const cell = (ratio: Ratio | undefined): string => (ratio === undefined ? "-" : format(ratio));
  const rows = changes.map((change) => [
    `${change.workload}, ${shortName(change.target)}`,
    cell(change.speed),
    ...(failBelow === undefined ? [] : [outcomeOf(change, failBelow)]),
    cell(change.p99),
    cell(change.cpu),
  ]);
  const gate = failBelow === undefined ? [] : [`gate at ${failBelow}`];
  const text = [
    `Now, as a multiple of the baseline of ${startedAt.slice(0, 10)} (commit ${commit}).`,
    "Speed is the rate, or at a fixed rate the calls per CPU second.",
    yardstick === undefined
      ? "The figures are compared as they are, so a change of the machine or its load counts too."
      : `Each round's figures were first divided by those of ${yardstick}.`,
    ...(rows.flat().includes("unclear")
      ? ["An unclear loss passes the gate; more --rounds decide it."]
      : []),
  ];
  return { text: text.join(" "), rows: [["", "speed", ...gate, "p99", "CPU each"], ...rows] };
}
