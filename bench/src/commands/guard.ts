import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { BenchError } from "../bench-error.js";
import type { Comparison } from "../compare/run-record.js";
import { settingsOf } from "../compare/settings.js";
import { ofCheckout, type Target } from "../compare/target.js";
import {
  type GuardRatios,
  judge,
  judgeTwins,
  LOSS_MAX,
  ratiosByRound,
  type Verdict,
} from "../guard/judge.js";
import { faultsOf } from "../report/conditions.js";
import { formatRatio } from "../report/format.js";
import { median } from "../statistics/median.js";
import { findWorkloads } from "../workloads/catalogue.js";
import type { Workload } from "../workloads/workload.js";
import type { CommandLine } from "./command-line.js";
import { loadOptions, targetsOf } from "./flag-values.js";
import type { Flags } from "./flags.js";
import { measure } from "./measure.js";

const GUARD_FILE = fileURLToPath(new URL("../../guard.json", import.meta.url));
/** A run is longer than in a quick comparison, since the ratios are kept. */
const LOAD = { seconds: 1.5, warmupSeconds: 0.3, keyCount: 10_000 };

/**
 * Compares a short run with the checked-in ratios to etcd, which hold on any machine far better
 * than rates do, or with another checkout. Returns 1 when a ratio was lost in two of three rounds.
 * @throws BenchError
 */
export async function runGuard(line: CommandLine): Promise<number> {
  const { flags } = line;
  if (flags.against !== undefined) return runAgainst(line, flags.against);
  const targets = await targetsOf(flags);
  if (targets.every((target) => target.backend !== undefined)) {
    throw new BenchError("USAGE", "the guard needs an etcd to compare with: --etcd PATH");
  }
  const comparison = await compare(line, targets);
  const known = JSON.parse(readFileSync(GUARD_FILE, "utf8")) as GuardRatios;
  const reference = comparison.targets.find((target) => target.isReference);
  console.log(`Held against ${reference?.name} ${reference?.version ?? ""}`.trimEnd());
  printFaults(comparison);
  if (flags.update) {
    const updated = withMeasured(known, comparison, workloadsOf(flags));
    writeFileSync(GUARD_FILE, `${JSON.stringify(updated, null, 2)}\n`);
    console.log(`Written: ${GUARD_FILE}`);
    return 0;
  }
  return conclude(judge(comparison, restrict(known, comparison)));
}

async function runAgainst(line: CommandLine, directory: string): Promise<number> {
  const other = (["update", "etcd"] as const).find((name) => line.flags[name] !== undefined);
  if (other !== undefined) {
    throw new BenchError("USAGE", `--against takes no ratios to etcd: leave out --${other}`);
  }
  const targets = await targetsOf({ ...line.flags, "no-etcd": true });
  const pairs = targets.map((target) => [target, ofCheckout(target, directory)] as const);
  const comparison = await compare(line, pairs.flat());
  console.log(`Held against ${directory}`);
  printFaults(comparison);
  const twins = new Map(pairs.map(([target, twin]) => [target.name, twin.name]));
  const names = workloadsOf(line.flags).map(({ name }) => name);
  return conclude(judgeTwins(comparison, names, twins));
}

/** The workloads that are judged; a report also lists the fill that precedes them. */
function workloadsOf({ workloads }: Flags): readonly Workload[] {
  return findWorkloads(workloads!.split(","));
}

function compare(line: CommandLine, targets: readonly Target[]): Promise<Comparison> {
  const workloads = workloadsOf(line.flags);
  // The checked-in ratios are those of workloads that share a server, which keeps the guard short.
  const isIsolated = workloads.some((workload) => workload.isUncached);
  const settings = settingsOf([1], workloads).map((setting) => ({ ...setting, isIsolated }));
  const load = { ...loadOptions(line.flags), ...LOAD };
  return measure(line, { kind: "compare", targets, settings, load });
}

function printFaults(comparison: Comparison): void {
  for (const line of faultsOf(comparison)) console.log(line);
}

/** Prints them, and returns the exit code. */
function conclude(verdicts: readonly Verdict[]): number {
  for (const { workload, target, expected: wanted, ratios, hasFailed } of verdicts) {
    const seen = ratios.map(formatRatio).join(" ");
    const change = `${formatRatio(wanted)} before, now ${seen}`;
    console.log(`${hasFailed ? "LOST" : "kept"}  ${workload}, ${target}: ${change}`);
  }
  const lost = verdicts.filter((verdict) => verdict.hasFailed).length;
  if (lost > 0) console.log(`${lost} ratios fell by more than ${LOSS_MAX * 100} %.`);
  return lost === 0 ? 0 : 1;
}

/** Only what this run measured, where flags chose some engines or workloads. */
function restrict(ratios: GuardRatios, { targets, workloads }: Comparison): GuardRatios {
  const isRun = (name: string): boolean => targets.some((target) => target.name === name);
  return Object.fromEntries(
    Object.entries(ratios)
      .filter(([workload]) => workloads.some(({ name }) => name === workload))
      .map(([workload, byTarget]) => [
        workload,
        Object.fromEntries(Object.entries(byTarget).filter(([target]) => isRun(target))),
      ]),
  );
}

/**
 * `known` with the ratios of this run in their places; what it did not measure stays.
 * @throws BenchError "CHECK" where no round ran cleanly
 */
function withMeasured(
  known: GuardRatios,
  comparison: Comparison,
  workloads: readonly Workload[],
): GuardRatios {
  const others = comparison.targets.filter((target) => !target.isReference);
  const measured = workloads.map(({ name }) => {
    const ratios = others.map((target) => {
      const ratio = median(ratiosByRound(comparison, name, target.name));
      if (Number.isFinite(ratio)) return [target.name, Number(ratio.toFixed(2))] as const;
      throw new BenchError("CHECK", `${target.name} has no clean run of ${name}`);
    });
    return [name, { ...known[name], ...Object.fromEntries(ratios) }] as const;
  });
  return { ...known, ...Object.fromEntries(measured) };
}
