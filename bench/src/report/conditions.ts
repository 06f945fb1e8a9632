import { isEngineName } from "@kvorum/backends";
import { isPart } from "../compare/run-parts.ts";
import { type Comparison, isEmpty, type ReportedTarget } from "../compare/run-record.ts";
import { median } from "../statistics/median.ts";
import { formatBytes, formatList, shortName } from "./format.ts";

/** "etcd 3.7.1"; an engine by its name alone. Undefined without a reference. */
export function referenceName({ targets }: Pick<Comparison, "targets">): string | undefined {
  const reference = targets.find(({ isReference }) => isReference);
  if (reference === undefined) return undefined;
  return reference.backend === undefined ? nameWithVersion(reference) : reference.name;
}

/** The version comes before any server flags. */
export function nameWithVersion({ name, version = "unknown" }: ReportedTarget): string {
  const isSaid = version === "unknown" || name.includes(version);
  return isSaid ? name : name.replace(/(?= --)|$/, () => ` ${version}`);
}

/** What the ratios of a report are, and how far they can be trusted. */
export function ratioNote(comparison: Comparison): string {
  const reference = referenceName(comparison);
  if (reference === undefined || comparison.targets.length < 2) return "";
  const rounds = roundsRun(comparison);
  return rounds > 1
    ? `Ratios are to ${reference}, with a 95 % interval from ${rounds} rounds.`
    : `Ratios are to ${reference}. One round gives no interval, so any difference may be noise.`;
}

/** The rounds that have a run; after an interruption fewer than were asked for. */
export function roundsRun({ runs }: Pick<Comparison, "runs">): number {
  return new Set(runs.map(({ round }) => round)).size;
}

/** Whether `compare` ran with `--rate`. */
export function isOpenLoop({ options }: Pick<Comparison, "options">): boolean {
  return String(options.loop).startsWith("open");
}

/** Whether somebody else ran the servers; the report's machine is then the load generator's. */
export function isRunning({ options }: Comparison): boolean {
  return options.servers === "running";
}

/** The machine and the commit, for a document that outlives both. */
export function provenance(report: Comparison, { isShared = !isRunning(report) } = {}): string {
  const { machine, commit } = report;
  const [system = ""] = (machine.system ?? "").split(" ");
  const facts = [
    `${machine.processor}${isShared ? " shared by servers and load generator" : ""}`,
    machine.memory,
    system.slice(0, 1).toUpperCase() + system.slice(1),
    machine.node?.replace(/^v/, "Node "),
    commit && `commit \`${commit}\``,
  ];
  return `Measured ${isRunning(report) ? "from" : "on"} ${facts.filter(Boolean).join(", ")}.`;
}

/** Everything that went wrong, a line each; empty when nothing did. */
export function faultsOf({ failures, runs }: Comparison): string[] {
  const failed = failures.map((run) => `${run.target}: ${run.workload} failed: ${run.reason}`);
  const wrong = runs.flatMap((run) =>
    Object.entries(run.result.errors).map(
      ([what, times]) => `${run.target}: ${run.workload}: ${what} (${times} times)`,
    ),
  );
  const remedy = "no call fell into the measured time, so raise --seconds or --rate";
  const empty = runs
    .filter((run) => isEmpty(run) && !isPart(run) && Object.keys(run.result.errors).length === 0)
    .map((run) => `${run.target}: ${run.workload}: nothing was measured: ${remedy}`);
  return [...failed, ...wrong, ...new Set(empty)];
}

/** Whether a server failed, or gave a wrong response. Such a server is never advised or ranked. */
export function hasFaults({ failures, runs }: Comparison, name: string): boolean {
  return (
    failures.some(({ target }) => target === name) ||
    runs.some(({ target, result }) => target === name && Object.keys(result.errors).length > 0)
  );
}

/** What a reader must know before trusting the figures. */
export function warningsOf(report: Comparison): string[] {
  const { variables = [] } = report;
  const set = variables.length === 0 ? "" : `The servers ran with ${variables.join(", ")}.`;
  const notes = [smallStoreNote(report), set, moduleNote(report), busyMachineNote(report)];
  return notes.filter((text) => text !== "");
}

/** With less data than this multiple of a cache, it serves more than half of all uniform reads. */
const DATA_PER_CACHE_MIN = 2;

/** A warning if the reads that should measure an engine's files fit into its memory; "" if not. */
function smallStoreNote({ runs }: Comparison): string {
  const small = runs.flatMap(({ workload, target, engineReadBytes = Infinity, counters }) => {
    const neededBytes = DATA_PER_CACHE_MIN * (counters?.cache_capacity_bytes?.[1] ?? 0);
    return engineReadBytes < neededBytes
      ? [{ workload, target, engineReadBytes, neededBytes }]
      : [];
  });
  if (small.length === 0) return "";
  const all = (name: "workload" | "target") =>
    formatList([...new Set(small.map((run) => shortName(run[name])))]);
  const most = (name: "engineReadBytes" | "neededBytes") =>
    formatBytes(Math.max(...small.map((run) => run[name])));
  return (
    `Warning: the store is too small for ${all("workload")} to measure reads from files. Most or all ` +
    `of its ${most("engineReadBytes")} fit into the own cache and write buffer of ${all("target")}. ` +
    `Measure with more than ${most("neededBytes")} of keys and values.`
  );
}

/** What the bench can't tell about engines that don't come with Kvorum; "" if there are none. */
function moduleNote({ targets }: Pick<Comparison, "targets">): string {
  const modules = targets.filter(({ backend }) => backend && !isEngineName(backend.split("?")[0]!));
  if (modules.length === 0) return "";
  const names = formatList(modules.map(({ name }) => shortName(name)));
  return (
    `The bench does not check the durability of ${names}, and an engine that skips fsync looks ` +
    "fast. Run kvorumutl check-engine before you rely on one. Built-in engines read their " +
    "files themselves, so the like-for-like baseline for a module is lmdb, leveldb or sqlite with " +
    "?reader=library."
  );
}

/** Kernel threads that write the bench's files stay below both of these. */
const OTHER_CORES_MIN = 0.25;
const OTHER_SHARE_MIN = 0.1;
/** The share of the runs that must have been disturbed. */
const DISTURBED_SHARE_MIN = 0.2;

/** A warning if other processes competed for the CPU; "" if not. */
function busyMachineNote({ runs, machine }: Comparison): string {
  const cores = Number.parseInt(machine.processor ?? "", 10) || 1;
  const limit = Math.max(OTHER_CORES_MIN, OTHER_SHARE_MIN * cores);
  const known = runs.flatMap(({ otherCores }) => otherCores ?? []);
  const high = known.filter((otherCores) => otherCores > limit);
  if (high.length === 0 || high.length < DISTURBED_SHARE_MIN * known.length) return "";
  return (
    `Warning: other processes used about ${median(high).toFixed(1)} of ${cores} cores during ` +
    `${high.length} of ${known.length} runs. Measure again on an idle machine.`
  );
}
