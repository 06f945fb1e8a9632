import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.js";
import { prime } from "../workloads/kv-workloads.js";
import type { ComparisonOptions, Session } from "./comparison-session.js";
import { describeCommit, describeLoad, describeMachine, describeTargets } from "./describe.js";
import { type Host, type HostOptions, startHost, stopHost } from "./host.js";
import { makeIdentity } from "./identity.js";
import { measureRun } from "./measure-run.js";
import { recordsOf, reportedRows } from "./run-parts.js";
import type { Comparison, RunRecord } from "./run-record.js";
import { fillRow, type Row, type Setting } from "./settings.js";
import type { Target } from "./target.js";

/**
 * Compares servers on this machine. In each round every workload runs on one target after the other
 * (A B C, in the next round B C A), so that whatever else the machine does meets all of them alike.
 */
export function runComparison(options: ComparisonOptions): Promise<Comparison> {
  const steps = options.settings.reduce((sum, setting) => sum + stepsOf(setting), 0);
  const total = steps * options.targets.length * options.rounds;
  return inSession(options, total, async (session) => {
    for (let round = 0; round < options.rounds; round++) {
      for (const setting of options.settings) {
        await (setting.isIsolated ? runIsolated : runShared)(session, setting, round);
      }
    }
  });
}

/** Starts, fills and runs of one target in one round. */
function stepsOf(setting: Setting): number {
  if (!setting.isIsolated) return 1 + setting.rows.length;
  const measured = setting.rows.filter((row) => row !== fillRow(setting));
  return measured.reduce((sum, { workload }) => sum + (workload.needsFill ? 3 : 2), 0);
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
  const directory = mkdtempSync(join(options.scratchDir ?? tmpdir(), "kvorum-bench-"));
  // A server that was just killed may still create a file.
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  // A run that is interrupted leaves nothing behind either; the servers have been ended by then.
  process.once("exit", remove);
  const startedAt = new Date(nodeClock.wallMs()).toISOString();
  const startMs = nodeClock.nowMs();
  const commit = describeCommit();
  let done = 0;
  try {
    const session: Session = {
      ...{ options, directory, runs: [], failures: [], commandLines: new Map() },
      identity: options.isSecure ? await makeIdentity(directory) : undefined,
      step: (what) => options.onStep(what, done++, steps),
      soFar: async () => ({
        ...{ kind: options.kind, command: options.command, commit, startedAt },
        machine: describeMachine(),
        options: {
          ...(options.described ?? describeLoad(options)),
          ...(options.roundTripMs ? { roundTripMs: options.roundTripMs } : {}),
          tookSeconds: secondsSince(startMs),
        },
        targets: await describeTargets(session),
        workloads: options.settings.flatMap(({ rows }) => rows.flatMap(reportedRows)),
        runs: session.runs,
        failures: session.failures,
      }),
    };
    await work(session);
    if (options.isInterrupted()) {
      const reason = `interrupted after ${done} of ${steps} steps`;
      session.failures.push({ workload: "the rest", target: "bench", round: 0, reason });
    } else options.onStep("done", steps, steps);
    return await session.soFar();
  } finally {
    process.off("exit", remove);
    remove();
  }
}

/**
 * Every run gets new processes and a new store, filled if it needs that, and has the machine to
 * itself. So it inherits no cache, history, compiled code or background work from another.
 */
async function runIsolated(session: Session, setting: Setting, round: number): Promise<void> {
  const { members, rows } = setting;
  const directory = join(session.directory, `${round}-${members}`);
  const filling = fillRow(setting);
  const broken = new Set<Target>();
  const filled = new Set<Target>();
  const fill = async (host: Host): Promise<boolean> => {
    const isRight = await runRow(session, host, filling!, { round });
    // The report has one fill a round, unless a later one had errors.
    if (isRight && filled.has(host.target)) session.runs.pop();
    filled.add(host.target);
    return isRight;
  };
  for (const row of rows.filter((one) => one !== filling)) {
    const { needsFill, needsControl, isUncached, isWrite } = row.workload;
    const workload = isWrite && !needsFill ? { ...row.workload, prepare: prime } : row.workload;
    for (const target of orderOf(session.options.targets, round)) {
      if (broken.has(target) || (needsControl && !target.isPersistent)) continue;
      const start = { targets: [target], directory, members, isUncached };
      const work = async ([host]: readonly Host[]): Promise<void> => {
        if (host === undefined) broken.add(target);
        else await runRow(session, host, { ...row, workload }, { round });
      };
      await withHosts(session, start, work, needsFill ? fill : undefined);
    }
  }
}

/** For rows that build on one another: every target is started and filled once a round. */
async function runShared(session: Session, setting: Setting, round: number): Promise<void> {
  const order = orderOf(session.options.targets, round);
  const directory = join(session.directory, `${round}-${setting.members}`);
  const filling = fillRow(setting);
  await withHosts(
    session,
    { targets: order, directory, members: setting.members },
    async (h) => {
      for (const row of setting.rows) {
        if (row === filling) continue;
        for (const host of h) await runRow(session, host, row, { round });
      }
    },
    filling && ((host) => runRow(session, host, filling, { round })),
  );
}

/**
 * Starts `targets` one after the other, prepares each, runs `work` on those that were prepared
 * successfully, and then stops them all. A server that fails is recorded as a failure and does not
 * affect the others.
 */
export async function withHosts(
  session: Session,
  start: { readonly targets: readonly Target[] } & Omit<HostOptions, "identity" | "moreArgs">,
  work: (hosts: readonly Host[]) => Promise<void>,
  prepare?: (host: Host) => Promise<boolean>,
): Promise<void> {
  const { targets, ...ofHost } = start;
  const { directory } = start;
  const { identity, options } = session;
  mkdirSync(directory, { recursive: true });
  const hosts: Host[] = [];
  const ready: Host[] = [];
  const attempt = async (name: string, target: Target, what: () => Promise<void>) => {
    await what().catch((error: unknown) => fail(session, error, { name, target, round: 0 }));
  };
  try {
    for (const target of targets) {
      if (options.isInterrupted()) break;
      session.step(`${target.name}: start`);
      await attempt("start", target, async () => {
        const { moreArgs = [], roundTripMs } = options;
        const shared = { identity, moreArgs, roundTripMs };
        const host = await startHost(target, { ...ofHost, ...shared });
        hosts.push(host);
        noteCommandLine(session, host);
        if (prepare === undefined || (await prepare(host))) ready.push(host);
      });
    }
    await work(ready);
  } finally {
    for (const host of hosts) await attempt("stop", host.target, () => stopHost(host));
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Makes one run; false if it failed, got a wrong reply, or was skipped after an interruption. */
export async function runRow(
  session: Session,
  host: Host,
  row: Row,
  { round }: { readonly round: number },
): Promise<boolean> {
  if (session.options.isInterrupted()) return false;
  session.step(`${host.target.name}: ${row.name}`);
  const { workload, name, side } = row;
  const load = { ...session.options.load, ...row.load };
  if (workload.needsControl && !host.target.isPersistent) return true;
  return keepRun(session, { name, target: host.target, round }, () =>
    measureRun(host, { workload, name, side, round, load, data: session.options.data?.() }),
  );
}

/** Adds a run to the report, or the reason why there is none; false unless every reply was right. */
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
  session.failures.push({ workload: name, target: target.name, round, reason: error.message });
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
