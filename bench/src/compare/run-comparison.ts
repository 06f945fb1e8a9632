import { mkdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeClock, thisBuild } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import type { YieldTurn } from "../load/sliced-load.ts";
import { scratchDirectory } from "../scratch-directory.ts";
import { writePrivateCopy } from "../snapshot/private-copy.ts";
import { FILL, prime } from "../workloads/kv/fill.ts";
import type { ComparisonOptions, Session } from "./comparison-session.ts";
import { describeMachine, describeOptions, describeTargets, redacted } from "./describe.ts";
import { measureRun, type RunOptions } from "./measure-run.ts";
import { byCurve, recordsOf, reportedRows } from "./run-parts.ts";
import type { Comparison, RunRecord } from "./run-record.ts";
import { privateSockets } from "./servers/addresses.ts";
import { type Host, type HostOptions, startHost, stopHost } from "./servers/host.ts";
import { makeIdentity } from "./servers/identity.ts";
import type { Snapshot } from "./servers/server-process.ts";
import { settingVariables } from "./servers/server-settings.ts";
import type { Target } from "./servers/target.ts";
import { fillRow, type Interleaving, type Row, type Setting } from "./settings.ts";
import { inTurns, suspend } from "./turns.ts";
import { profileDirectory, profiled, saveGoProfiles } from "./usage/cpu-profile.ts";
import { MemoryWatch } from "./usage/memory-watch.ts";

/**
 * Compares servers on this machine. Every round starts new processes on new stores, so the rounds
 * are independent samples. Within a round the servers alternate (A B C, in the next round B C A),
 * so that whatever else the machine does affects them alike.
 */
export function runComparison(options: ComparisonOptions): Promise<Comparison> {
  const scripts = options.settings.flatMap(scriptsOf);
  const steps = scripts.reduce((sum, { rows }) => sum + 1 + rows.length, 0);
  return inSession(options, steps * options.targets.length * options.rounds, async (session) => {
    let snapshot: Snapshot | undefined;
    if (options.snapshotPath !== undefined) {
      snapshot = { file: join(session.directory, "snapshot.db"), isBare: true };
      await writePrivateCopy({
        from: options.snapshotPath,
        to: snapshot.file,
        growth: options.growth,
      });
    }
    for (let round = 0; round < options.rounds; round++) {
      for (const script of scripts) {
        const targets = targetsFor(session, script, round);
        const groups = script.interleaving === "servers" ? targets.map((one) => [one]) : [targets];
        for (const group of groups) await runScript(session, script, { group, round, snapshot });
      }
    }
  });
}

/** Rows that run one after the other on the same servers. */
interface Script extends Setting {
  readonly interleaving: Interleaving;
}

/**
 * An isolated row gets new processes and a new store, filled if it needs that. So it inherits no
 * cache, past revisions, compiled code or background work from another.
 */
function scriptsOf(setting: Setting): Script[] {
  const { isIsolated, interleaving = isIsolated ? "servers" : "rows" } = setting;
  if (!isIsolated) return [{ ...setting, interleaving }];
  const filling = fillRow(setting);
  return setting.rows
    .filter((row) => row !== filling)
    .map((row) => {
      const { needsFill, isUncached = false, isWrite } = row.workload;
      const workload = isWrite && !needsFill ? { ...row.workload, prepare: prime } : row.workload;
      const rows = [...(needsFill ? [filling!] : []), { ...row, workload }];
      return { ...setting, interleaving, rows, startsUncached: isUncached };
    });
}

/** The targets that take part in a script, in the order of the round. */
function targetsFor({ failures, options }: Session, script: Script, round: number): Target[] {
  const needsControl = script.isIsolated && script.rows.at(-1)!.workload.needsControl;
  return orderOf(options.targets, round).filter(({ name, isPersistent }) => {
    const own = failures.filter(({ target }) => target === name);
    if (options.dropsFailed) return own.length === 0;
    const isBroken = own.some((failure) => failure.workload === "start" && failure.round === round);
    return !isBroken && (isPersistent || !needsControl);
  });
}

interface Lineup {
  /** The targets that are up at the same time. */
  readonly group: readonly Target[];
  readonly round: number;
  readonly snapshot: Snapshot | undefined;
}

/** A run this long is not sliced: automatic compactions go by the clock, which a pause doesn't stop. */
const WHOLE_SECONDS_MIN = 60;

async function runScript(session: Session, script: Script, lineup: Lineup): Promise<void> {
  const { group, round, snapshot } = lineup;
  const { dropsFailed, watchesMemory, profileDir } = session.options;
  const profilesOf = (one: Target) => profileDirectory(profileDir!, one, script.rows.at(-1)!.name);
  const isSliced = script.interleaving === "slices" && group.length > 1;
  const start = {
    targets: profileDir === undefined ? group : group.map((one) => profiled(one, profilesOf(one))),
    round,
    directory: join(session.directory, "store"),
    members: script.members,
    isUncached: script.startsUncached,
    snapshot,
    watchesMemory,
    startsSuspended: isSliced,
  };
  await withHosts(session, start, async (started) => {
    let hosts = started;
    for (const row of script.rows) {
      const isFill = row === fillRow(script);
      // A module may commit on a database server, which would go on working during the pauses.
      const commitsElsewhere = row.workload.isWrite && group.some(({ isModule }) => isModule);
      const { seconds } = { ...session.options.load, ...row.load };
      const isWhole = commitsElsewhere || seconds >= WHOLE_SECONDS_MIN;
      const run = (host: Host, yieldTurn?: YieldTurn): Promise<boolean> =>
        isFill
          ? runFill(session, host, row, round)
          : runRow(session, host, row, { round, yieldTurn: isWhole ? undefined : yieldTurn });
      const areRight = isSliced ? await inTurns(hosts, run) : [];
      if (!isSliced) for (const host of hosts) areRight.push(await run(host));
      if (isFill || dropsFailed) hosts = hosts.filter((_, i) => areRight[i]);
    }
  });
}

/** The report has one fill a round, and later ones only if they had errors. */
async function runFill(session: Session, host: Host, row: Row, round: number): Promise<boolean> {
  const isRepeated = session.runs.some(
    (run) => run.workload === row.name && run.target === host.target.name && run.round === round,
  );
  const isRight = await runRow(session, host, row, { round });
  if (isRight && isRepeated) session.runs.pop();
  return isRight;
}

/** The targets in the order of a round: each round begins with the next one. */
export function orderOf<T>(targets: readonly T[], round: number): T[] {
  const first = round % targets.length;
  return [...targets.slice(first), ...targets.slice(0, first)];
}

/** Gives `work` a directory and certificates, and makes the report of what it has measured. */
export async function inSession(
  options: ComparisonOptions,
  steps: number,
  work: (session: Session) => Promise<void>,
): Promise<Comparison> {
  using scratch = scratchDirectory(options.scratchDir ?? tmpdir());
  const directory = scratch.path;
  // With TLS the servers demand a certificate, whose key is in that directory.
  const isPrivate = options.snapshotPath !== undefined && !options.isSnapshotPublic;
  using sockets = isPrivate && !options.isSecure ? privateSockets() : undefined;
  const startedAt = new Date(nodeClock.wallMs()).toISOString();
  const startMs = nodeClock.nowMs();
  const { commit } = thisBuild();
  let done = 0;
  const session: Session = {
    options,
    directory,
    sockets,
    runs: [],
    failures: [],
    commandLines: new Map(),
    identity: options.isSecure && !options.isRunning ? await makeIdentity(directory) : undefined,
    step: (what) => options.onStep(what, done++, steps),
    soFar: async () => ({
      kind: options.kind,
      command: redacted(options, options.command),
      commit,
      variables: options.isRunning ? undefined : settingVariables(),
      startedAt,
      machine: describeMachine(),
      options: { ...describeOptions(options), tookSeconds: secondsSince(startMs) },
      targets: await describeTargets(session),
      workloads: byCurve(options.settings.flatMap(({ rows }) => rows)).flatMap(reportedRows),
      runs: session.runs,
      failures: session.failures.map((run) => ({
        ...run,
        reason: redacted(options, run.reason),
      })),
    }),
  };
  await work(session);
  if (options.isInterrupted()) {
    const reason = `interrupted after ${done} of ${steps} steps`;
    session.failures.push({ workload: "the rest", target: "bench", round: 0, reason });
  } else options.onStep("done", steps, steps);
  return await session.soFar();
}

/** Which servers to start, and how. */
interface HostsOptions extends Omit<HostOptions, "identity" | "moreArgs" | "memory"> {
  readonly targets: readonly Target[];
  /** For the record of a failure. */
  readonly round?: number;
  /** Gives each host a `MemoryWatch`. */
  readonly watchesMemory?: boolean | undefined;
  /** Each host is suspended as soon as it serves. */
  readonly startsSuspended?: boolean;
}

/**
 * Starts `targets` one after the other, runs `work` on those that serve, and then stops them all. A
 * server that fails is recorded as a failure and does not affect the others.
 */
export async function withHosts(
  session: Session,
  { targets, round = 0, watchesMemory, startsSuspended, ...ofHost }: HostsOptions,
  work: (hosts: readonly Host[]) => Promise<void>,
): Promise<void> {
  const { identity, sockets, options } = session;
  const { moreArgs = [], roundTripMs } = options;
  const hosts: Host[] = [];
  const watches = targets.map(() => (watchesMemory ? new MemoryWatch() : undefined));
  const attempt = async (name: string, target: Target, what: () => Promise<void>) => {
    await what().catch((error: unknown) => fail(session, error, { name, target, round }));
  };
  try {
    for (const [i, target] of targets.entries()) {
      if (options.isInterrupted()) break;
      session.step(`${target.name}: start`);
      await attempt("start", target, async () => {
        const memory = watches[i];
        const directory = join(ofHost.directory, String(i));
        mkdirSync(directory, { recursive: true });
        const host = await startHost(target, {
          ...ofHost,
          directory,
          identity,
          sockets,
          moreArgs: [...moreArgs, ...(target.flags ?? [])],
          roundTripMs,
          memory,
        });
        hosts.push(host);
        noteCommandLine(session, host);
        if (startsSuspended) await suspend(host);
      });
    }
    await work(hosts);
  } finally {
    for (const watch of watches) watch?.stop();
    await Promise.all(hosts.map((host) => attempt("stop", host.target, () => stopHost(host))));
    rmSync(ofHost.directory, { recursive: true, force: true });
  }
}

/** Makes one run; false if it failed, got a wrong response, or an interruption skipped it. */
export async function runRow(
  session: Session,
  host: Host,
  row: Row,
  { round, yieldTurn }: Pick<RunOptions, "round" | "yieldTurn">,
): Promise<boolean> {
  if (session.options.isInterrupted()) return false;
  session.step(`${host.target.name}: ${row.name}`);
  const { workload, name, side } = row;
  const load = { ...session.options.load, ...row.load };
  if (workload.needsControl && !host.target.isPersistent) return true;
  if (workload.needsEngine && host.target.backend === undefined) return true;
  const data = session.options.data?.();
  const { target } = host;
  const { profileDir } = session.options;
  const profile =
    profileDir !== undefined &&
    target.backend === undefined &&
    workload !== FILL &&
    !workload.needsControl
      ? saveGoProfiles(host, {
          directory: profileDirectory(profileDir, target, name),
          seconds: load.warmupSeconds + load.seconds,
        }).catch((error) => fail(session, error, { name, target, round }))
      : undefined;
  return keepRun(session, { name, target, round }, () =>
    measureRun(host, { workload, name, side, round, load, data, yieldTurn }),
  ).finally(() => profile);
}

/** Adds a run to the report, or the reason why there is none; false unless it had no error. */
export async function keepRun(
  session: Session,
  run: { readonly name: string; readonly target: Target; readonly round: number },
  measure: () => Promise<RunRecord>,
): Promise<boolean> {
  try {
    const record = await measure();
    session.runs.push(...recordsOf(record));
    return Object.keys(record.result.errors).length === 0;
  } catch (error) {
    if (error instanceof BenchError && error.code === "MISSING") {
      process.stderr.write(`${run.target.name}: ${run.name} left out: ${error.message}\n`);
      return true;
    }
    fail(session, error, run);
    return false;
  }
}

/**
 * Records why a run or another step failed.
 * @throws `error` again, unless it is a server's failure
 */
export function fail(
  session: Session,
  error: unknown,
  { name, target, round }: { name: string; target: Target; round: number },
): void {
  if (!(error instanceof BenchError) || error.code === "USAGE") throw error;
  // The further lines are a server's log, which may quote the keys of a user's snapshot.
  const isPrivate = session.options.snapshotPath !== undefined;
  const reason = isPrivate ? withoutLog(error.message) : error.message;
  session.failures.push({ workload: name, target: target.name, round, reason });
}

/** Keeps the first line, and those in which a server refuses a flag. */
function withoutLog(message: string): string {
  const [first, ...log] = message.split("\n");
  return [first, ...log.filter((line) => /^(invalid .* for )?flag /.test(line))].join("\n");
}

function noteCommandLine({ commandLines, directory }: Session, host: Host): void {
  const lines = commandLines.get(host.target.name) ?? new Map<number, string>();
  commandLines.set(host.target.name, lines);
  const line = host.members[0]!.commandLine.replaceAll(directory, "DIR");
  if (!lines.has(host.members.length)) lines.set(host.members.length, line);
}

function secondsSince(startMs: number): number {
  return Math.round((nodeClock.nowMs() - startMs) / 1000);
}
