import type { ReportedWorkload, RunRecord } from "./run-record.ts";
import type { Row } from "./settings.ts";

/** A row as the report has it, and its parts behind it. */
export function reportedRows({ name, title, family, point, workload }: Row): ReportedWorkload[] {
  const common = { ...(family && { family }) };
  return [
    { name, title, ...common, ...(point && { point }) },
    ...Object.entries(workload.parts ?? {}).map(([part, ofPart]) => ({
      ...common,
      name: partName(name, part),
      title: ofPart,
    })),
  ];
}

/** The rows in their order, but with the points of one curve together. */
export function byCurve(rows: readonly Row[]): Row[] {
  const curves = rows.map(({ name, point }) => point?.curve ?? name);
  const placeOf = (row: Row): number => curves.indexOf(row.point?.curve ?? row.name);
  return rows.toSorted((a, b) => placeOf(a) - placeOf(b));
}

/** A run, and its parts behind it: what the server used is known of the whole run alone. */
export function recordsOf(record: RunRecord): RunRecord[] {
  const { parts = {}, ...result } = record.result;
  const { workload, target, round } = record;
  const unknown = { cpuSeconds: undefined, rssBytes: undefined, writeAmplification: undefined };
  return [
    { ...record, result },
    ...Object.entries(parts).map(([part, ofPart]) => ({
      ...unknown,
      workload: partName(workload, part),
      target,
      round,
      result: ofPart,
    })),
  ];
}

function partName(row: string, part: string): string {
  return `${row}: ${part}`;
}

export function isPart({ workload }: RunRecord): boolean {
  return workload.includes(partName("", ""));
}
