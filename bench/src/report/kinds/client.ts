import { type Comparison, STEADY } from "../../compare/run-record.ts";
import { provenance, ratioNote } from "../conditions.ts";
import { formatWhole } from "../format.ts";
import { roundsText } from "../markdown.ts";
import { CPU, cpuEach, P50, P99, type Quantity, RATE, RSS, TIME } from "../quantities.ts";
import { tableKind } from "./table-kind.ts";

/** The report of `kubernetes`, whose load etcd's Go client makes. */
export const CLIENT = tableKind({
  title: "Kvorum: the load of Kubernetes, through etcd's Go client",
  figures,
  headlines: (report) => figures(report).filter((row) => HEADLINES[row.workload]?.includes(row.id)),
  opening: (report) =>
    `The load of Kubernetes through etcd's own Go client: ${report.options.data}. ` +
    `${roundsText(report)}. The last lines are those of ${formatWhole(report.options.ratePerSecond)} ` +
    `calls a second for every server. ${ratioNote(report)} ${provenance(report)}`,
  note:
    "Latencies are those that etcd's own Go client sees, with its work. CPU time is the server's " +
    "per call, and includes the events of any watches.",
});

/** Every workload gets these rows. */
const ROWS = [
  { id: "time", label: "time", ...TIME },
  { id: "rate", label: "rate", ...RATE },
  { id: "p50", label: "p50", ...P50 },
  { id: "p99", label: "p99", ...P99 },
  { id: "cpu", label: "CPU time per call", ...CPU },
  { id: "client", label: "client: CPU time", ...cpuEach((run) => run.result.processesCpuSeconds) },
  { id: "memory", label: "memory after it", ...RSS },
] as const;

const HEADLINES: Readonly<Record<string, readonly (typeof ROWS)[number]["id"][]>> = {
  create: ["rate", "cpu"],
  update: ["rate", "cpu"],
  "update-watched": ["rate", "cpu"],
  "update-watched: event": ["rate"],
  "update-shared: event": ["rate"],
  list: ["rate", "cpu"],
  "list-stream": ["rate"],
  get: ["rate", "cpu"],
  steady: ["p50", "p99", "cpu", "memory"],
};

function figures({ workloads, runs }: Comparison) {
  return workloads.flatMap(({ name, family }) => {
    const own = runs.filter((run) => run.workload === name);
    // A part of a run, such as its events, knows neither CPU time nor memory.
    const isKnown = ({ of, isTooShort }: Quantity): boolean =>
      own.length === 0 || own.some((run) => Number.isFinite(of(run)) || isTooShort?.(run));
    return ROWS.filter(isKnown)
      .filter(({ id }) => family !== STEADY || (id !== "time" && id !== "rate"))
      .map((row) => ({ ...row, workload: name, label: `${name}: ${row.label}` }));
  });
}
