import { snapshotData } from "../advise/advice-data.ts";
import { BenchError } from "../bench-error.ts";
import { runEndpoints } from "../compare/run-endpoints.ts";
import { mayHoldKeys } from "../compare/servers/endpoint.ts";
import { fillRow, parseMembers, type Setting, settingsOf } from "../compare/settings.ts";
import {
  CLUSTER_WORKLOADS,
  findWorkloads,
  QUICK_WORKLOADS,
  USUAL_WORKLOADS,
} from "../workloads/catalogue.ts";
import type { Workload } from "../workloads/workload.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { roundTripOf, scratchOf, targetsOf } from "./command-line/flag-values.ts";
import type { Flags } from "./command-line/flags.ts";
import { warn } from "./command-line/warn.ts";
import { measureAndReport, QUOTA_ARGS } from "./measuring/measure.ts";
import { checkDisk, memberBytesOf } from "./planning/disk-space.ts";
import { interleaved } from "./planning/interleaving.ts";
import { limitArgs, restorable } from "./planning/own-data.ts";
import { endpointsOf } from "./planning/running-servers.ts";
import { type SweepPoint, settingAt, sweepOf } from "./planning/sweep.ts";

/** Compares servers as the flags say; returns the exit code. @throws BenchError */
export async function compare(line: CommandLine): Promise<number> {
  const { flags, given } = line;
  const points = sweepOf(line);
  if (flags.endpoint !== undefined) return compareRunning(line, points);
  const members = parseMembers(flags.members!);
  const chosen = (count: number): Workload[] => workloadsOf(flags, points, count);
  const planned = members.flatMap((count) => settingsOf([count], chosen(count)));
  warnOfIgnoredFlags(given, members.flatMap(chosen));
  const roundTripMs = roundTripOf(flags, members);
  const { snapshot } = flags;
  const all = await targetsOf(flags);
  const targets = snapshot === undefined ? all : restorable(all, flags);
  const data =
    snapshot === undefined ? undefined : await snapshotData(snapshot, points[0]!.load.seed);
  const profileDir = flags["cpu-profile"];
  const settings: Setting[] = [];
  for (const { at, load: asked } of points) {
    const load = { ...asked, ...data?.shape };
    const storeBytes = data?.storeBytes ?? load.keyCount * (load.keyBytes + load.valueBytes);
    // The snapshot's private copy takes as much as a store.
    if (data)
      await checkDisk(
        scratchOf(flags),
        storeBytes + Math.max(...members) * memberBytesOf(load, storeBytes),
      );
    const footprint = { directory: scratchOf(flags), servers: targets.length, load, storeBytes };
    // A suspended server would have its pauses in its profile.
    const ordered = profileDir === undefined ? await interleaved(planned, footprint) : planned;
    settings.push(...ordered.map((one) => settingAt(one, { load, at })));
  }
  return measureAndReport(line, {
    kind: "compare",
    load: { ...points[0]!.load, ...data?.shape },
    roundTripMs,
    profileDir,
    targets,
    settings,
    ...(points.length > 1 && { moreArgs: QUOTA_ARGS }),
    ...(data && {
      snapshotPath: snapshot,
      data: data.dataset,
      moreArgs: limitArgs(data.putBytesMax),
    }),
  });
}

async function compareRunning(line: CommandLine, points: readonly SweepPoint[]): Promise<number> {
  const { flags, given } = line;
  const { load, at } = points[0]!;
  if (at.some(({ axis }) => axis === "key-size")) {
    const why = "the keys of one size would lie in the ranges of the next";
    throw new BenchError("USAGE", `--key-size takes no list with --endpoint: ${why}`);
  }
  const chosen = workloadsOf(flags, points);
  const endpoints = await endpointsOf(flags);
  const isSpared =
    flags.workloads === undefined && (await Promise.all(endpoints.map(mayHoldKeys))).includes(true);
  const workloads = chosen.filter((workload) => {
    const reason = whyLeftOut(workload, isSpared);
    if (reason !== undefined) warn(`${workload.name} is left out, since ${reason}`);
    return reason === undefined;
  });
  if (workloads.length === 0) {
    throw new BenchError("USAGE", `--workloads ${flags.workloads}: none can run with --endpoint`);
  }
  warnOfIgnoredFlags(given, workloads);
  const setting = settingsOf([1], workloads)[0]!;
  const rows = setting.rows.filter((row) => !flags["no-fill"] || row !== fillRow(setting));
  const settings = points.map((point) => settingAt({ ...setting, rows }, point));
  const targets = endpoints.map(({ target }) => target);
  const isSecure = endpoints[0]!.tls !== undefined;
  return measureAndReport(line, { kind: "compare", load, targets, settings, isSecure }, (options) =>
    runEndpoints(options, { endpoints }),
  );
}

/** @param isSpared the store may be somebody's, and the workloads were not named */
function whyLeftOut(workload: Workload, isSpared: boolean): string | undefined {
  if (workload.needsControl) return "it must stop the server";
  if (workload.isUncached) return "it must start the server without its cache";
  if (!isSpared || !workload.touchesWholeStore) return undefined;
  return "it acts on the whole store, which held keys before; --workloads runs it anyway";
}

/** Those that the flags name, else those that suit the size. @throws BenchError "USAGE" */
function workloadsOf(flags: Flags, points: readonly SweepPoint[], members = 1): Workload[] {
  const chosen = namedOrUsual(flags, points, members);
  if (flags.snapshot === undefined) return chosen;
  const other = chosen.find(({ takesData }) => !takesData);
  if (other !== undefined && flags.workloads !== undefined) {
    const known = USUAL_WORKLOADS.filter(({ takesData }) => takesData).map(({ name }) => name);
    const remedy = `with --snapshot there are ${known.join(", ")}, and the command replay`;
    throw new BenchError("USAGE", `--workloads ${other.name} makes keys of its own: ${remedy}`);
  }
  return chosen.filter(({ takesData }) => takesData).map((one) => ({ ...one, needsFill: false }));
}

function namedOrUsual(flags: Flags, points: readonly SweepPoint[], members: number): Workload[] {
  if (points.length > 1) return findWorkloads((flags.workloads ?? "put,range").split(","));
  const all = USUAL_WORKLOADS.map((workload) => workload.name);
  const usual = flags.quick ? QUICK_WORKLOADS : members === 1 ? all : CLUSTER_WORKLOADS;
  return findWorkloads(flags.workloads?.split(",") ?? usual);
}

/** Names the workloads that set their own pace or shape, where the flags ask for another. */
function warnOfIgnoredFlags(flags: Flags, workloads: readonly Workload[]): void {
  const warnOf = (text: string, ignores: (workload: Workload) => boolean | undefined): void => {
    const names = new Set(workloads.filter(ignores).map(({ name }) => name));
    if (names.size > 0) warn(`${text} on ${[...names].join(", ")}`);
  };
  const hasRate = flags.rate !== undefined;
  if (hasRate) warnOf("--rate has no effect", ({ takesRate }) => !takesRate);
  if (flags.streams !== undefined) {
    // An open loop has as many calls under way as the server's pace leaves.
    warnOf("--streams has no effect", (one) => !one.takesStreams || (hasRate && one.takesRate));
  }
  if (flags.connections !== undefined) {
    warnOf("--connections has no effect", ({ hasFixedConnections }) => hasFixedConnections);
    for (const max of new Set(workloads.map(({ connectionsMax }) => connectionsMax))) {
      if (max === undefined || largest(flags.connections) <= max) continue;
      warnOf(`--connections has no effect above ${max}`, (one) => one.connectionsMax === max);
    }
  }
  if (largest(flags.processes) > 1)
    warnOf("--processes has no effect", ({ canSplit }) => !canSplit);
}

/** The largest number of a flag, which may be a sweep's list. */
function largest(list = "0"): number {
  return Math.max(...list.split(",").map(Number));
}
