import type { Comparison } from "../compare/run-record.ts";

/**
 * Merges reports of the same measurement, made at different times, into one with all their rounds:
 * its medians cover every round, and its spread shows how the reports differ. Rounds stay
 * separate, so a run is compared only within its round. Other reports are kept unchanged, in the
 * order given.
 */
export function joinReports(reports: readonly Comparison[]): Comparison[] {
  const joined = new Map<string, Comparison>();
  for (const report of reports) {
    const identity = identityOf(report);
    const before = joined.get(identity);
    joined.set(identity, before === undefined ? report : join(before, report));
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
