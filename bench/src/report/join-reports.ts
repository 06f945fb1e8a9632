import { BenchError } from "../bench-error.ts";
import type { Comparison } from "../compare/run-record.ts";
import { kindOf } from "./kinds.ts";

/**
 * Merges reports of the same measurement, made at different times, into one with all their rounds:
 * its medians cover every round, and its spread shows how the reports differ. Rounds stay
 * separate, so a run is compared only within its round. Other reports are kept unchanged, in the
 * order given.
 */
export function joinReports(reports: readonly Comparison[]): Comparison[] {
  const joined = new Map<string, Comparison>();
  for (const report of reports) {
    const isStore = kindOf(report).isMeasuredInParts;
    const identity = isStore ? storeIdentityOf(report) : identityOf(report);
    const before = joined.get(identity);
    const both = isStore ? joinStores : join;
    joined.set(identity, before === undefined ? report : both(before, report));
  }
  return [...joined.values()];
}

/**
 * Identifies a measurement by its load, its servers and their build; ignores how often, when and
 * how long it ran.
 */
function identityOf(report: Comparison): string {
  const { kind, commit, variables = [], machine, options, targets, workloads } = report;
  const { rounds: _, tookSeconds: __, runs: ___, ...asked } = options;
  const servers = targets.map(({ name, version, isReference }) => [name, version, isReference]);
  const rows = workloads.map(({ name }) => name);
  return JSON.stringify([kind, commit, variables, machine, asked, servers, rows]);
}

function join(first: Comparison, second: Comparison): Comparison {
  const rounds = Number(first.options.rounds);
  const later = <T extends { readonly round: number }>(runs: readonly T[]): T[] =>
    runs.map((run) => ({ ...run, round: run.round + rounds }));
  const sum = (name: string): number =>
    Number(first.options[name] ?? 0) + Number(second.options[name] ?? 0);
  const options = { rounds: sum("rounds"), tookSeconds: sum("tookSeconds") };
  const runs = Number(first.options.runs ?? 1) + Number(second.options.runs ?? 1);
  return {
    ...first,
    baseline: undefined,
    options: { ...first.options, ...options, runs },
    runs: [...first.runs, ...later(second.runs)],
    failures: [...first.failures, ...later(second.failures)],
  };
}

/** Identifies a store measurement by its data, build and machine, but not its servers and phases. */
function storeIdentityOf({ kind, commit, variables = [], machine, options }: Comparison): string {
  const { tookSeconds: _, ...asked } = options;
  return JSON.stringify([kind, commit, variables, machine, asked]);
}

/**
 * The servers and phases of a store, each measured by itself, become one table; of a phase that was
 * measured twice the later run counts.
 */
function joinStores(first: Comparison, second: Comparison): Comparison {
  for (const { name, version } of first.targets) {
    const other = second.targets.find((target) => target.name === name)?.version ?? version;
    if (other === version) continue;
    throw new BenchError(
      "USAGE",
      `--from: ${name} is ${version} in one report, ${other} in another`,
    );
  }
  const isIn = ({ runs }: Comparison, run: Place): boolean =>
    runs.some(({ workload, target }) => workload === run.workload && target === run.target);
  const kept = <T extends Place>(places: readonly T[]): T[] =>
    places.filter((place) => !isIn(second, place));
  const took = Number(first.options.tookSeconds) + Number(second.options.tookSeconds);
  return {
    ...first,
    baseline: undefined,
    options: { ...first.options, tookSeconds: took },
    targets: united(first.targets, second.targets),
    workloads: united(first.workloads, second.workloads),
    runs: [...kept(first.runs), ...second.runs],
    // An interrupted part says nothing about the whole: the table just lacks what was not measured.
    failures: [
      ...kept(first.failures).filter(({ target }) => target !== "bench"),
      ...second.failures,
    ],
  };
}

type Place = { readonly workload: string; readonly target: string };

function united<T extends { readonly name: string }>(
  first: readonly T[],
  second: readonly T[],
): T[] {
  const names = new Set(first.map(({ name }) => name));
  return [...first, ...second.filter(({ name }) => !names.has(name))];
}
