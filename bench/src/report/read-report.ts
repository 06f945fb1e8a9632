import { readFileSync } from "node:fs";
import { decodeText } from "@kvorum/base";
import { BenchError } from "../bench-error.ts";
import type { Comparison } from "../compare/run-record.ts";

/** A report that `--json` wrote. @throws BenchError "USAGE" */
export function readReport(path: string, flag = "from"): Comparison {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (cause) {
    throw new BenchError("USAGE", `--${flag} ${path} can't be read`, { cause });
  }
  const decoded = decodeText(bytes);
  try {
    const report = JSON.parse(decoded.kind === "text" ? decoded.text : "") as Comparison;
    if (Array.isArray(report.runs) && Array.isArray(report.targets)) return report;
  } catch {
    // Whatever is no JSON is no report either.
  }
  throw new BenchError("USAGE", `--${flag} ${path} is no JSON report of a comparison`);
}

/** @throws BenchError "USAGE", also for a report that is given twice, whose rounds would count twice */
export function readReports(paths: readonly string[]): Comparison[] {
  const reports = paths.map((path) => readReport(path));
  const runs = reports.map(({ startedAt, runs }) => JSON.stringify([startedAt, runs]));
  const repeated = paths.find((_, i) => runs.indexOf(runs[i]!) < i);
  if (repeated === undefined) return reports;
  throw new BenchError("USAGE", `--from ${repeated} has the runs of an earlier file: leave it out`);
}
