import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { ComparisonOptions, Session } from "../compare/comparison-session.ts";
import { inSession, orderOf } from "../compare/run-comparison.ts";
import type { Comparison, RunRecord } from "../compare/run-record.ts";
import { MEMBER_ENV, MEMBER_FLAGS, type Target } from "../compare/servers/target.ts";
import { MemoryWatch } from "../compare/usage/memory-watch.ts";
import { processUsage } from "../compare/usage/process-usage.ts";
import { TurnMeter } from "../compare/usage/turn-meter.ts";
import { timedResult } from "../load/load-result.ts";
import { MAINTENANCE_MS_MAX } from "../wire/silence-watch.ts";
import type { EngineMessage, EngineRequest } from "./engine-process.ts";
import { engineLoadOf, type StepResult } from "./step.ts";
import { ENGINE_STEPS } from "./steps.ts";

const SCRIPT = fileURLToPath(new URL("./engine-process.ts", import.meta.url));

/**
 * Measures engines at the port. In every round each engine gets a new process and a new store, and
 * both are gone before the next engine starts. So the rounds are independent samples, and no engine
 * works in another's time.
 */
export async function runEngines(options: ComparisonOptions): Promise<Comparison> {
  const { targets, rounds } = options;
  const report = await inSession(options, targets.length * rounds, async (session) => {
    for (let round = 0; round < rounds; round++) {
      for (const target of orderOf(targets, round)) {
        if (options.isInterrupted()) return;
        session.step(`${target.name}: round ${round + 1}`);
        if (!hasFailed(session, target.name)) await runRound(session, target, round);
      }
    }
  });
  // The speed of an engine that gave a wrong result means nothing, in any row.
  const runs = report.runs.filter(({ target }) => !hasFailed(report, target));
  const reference = report.targets.find(({ name }) => !hasFailed(report, name));
  return {
    ...report,
    options: { ...report.options, rounds: new Set(runs.map(({ round }) => round)).size },
    targets: report.targets.map((target) => ({ ...target, isReference: target === reference })),
    workloads: ENGINE_STEPS.map(({ name, title }) => ({ name, title })),
    runs,
  };
}

function hasFailed({ failures }: Pick<Comparison, "failures">, name: string): boolean {
  return failures.some(({ target }) => target === name);
}

async function runRound(session: Session, target: Target, round: number): Promise<void> {
  const task = { ...engineLoadOf(session.options.load), backend: target.backend! };
  const outcome = await runEngineProcess(task, session.directory);
  const { results, skipped, step, failure, otherCores } = outcome;
  const run = { target: target.name, round };
  if (failure === undefined) {
    for (const [workload, record] of results) {
      // These gets are meant to come from memory, but a swept setting may need files to show.
      const isTuned = workload === "get" && target.point !== undefined;
      const read = isTuned && {
        engineReadBytes: task.keyCount * (task.keyBytes + task.valueBytes),
      };
      session.runs.push({ ...run, workload, otherCores, ...record, ...read });
    }
    for (const [name, reason] of round === 0 ? skipped : []) {
      process.stderr.write(`${target.name}: ${name} left out: ${reason}\n`);
    }
  } else if (!session.options.isInterrupted()) {
    // A Ctrl-C reaches the engine's process too, which is no fault of the engine.
    session.failures.push({ ...run, workload: step, reason: failure });
  }
}

interface Outcome {
  readonly results: Map<string, ReturnType<typeof recordOf>>;
  /** Which steps could not be measured here, and why. */
  readonly skipped: Map<string, string>;
  /** The last step that began. */
  step: string;
  failure?: string | undefined;
  otherCores?: number | undefined;
  /** The signal that ended the process before its time. */
  signal?: string | null;
}

/** Measures in a new process, in a new directory below `parent`; both are gone when it resolves. */
export async function runEngineProcess(
  task: Omit<EngineRequest, "directory">,
  parent: string,
): Promise<Outcome> {
  const directory = mkdtempSync(join(parent, "engine-"));
  const outcome = await runProcess({ ...task, directory });
  rmSync(directory, { recursive: true, force: true });
  // Otherwise the next engine's first sync would commit this removal to the journal.
  await nodeFileSystem.syncDirectory(parent);
  return outcome;
}

/** Resolves once the process has exited. */
async function runProcess(task: EngineRequest): Promise<Outcome> {
  const meter = new TurnMeter();
  const child = fork(SCRIPT, { execArgv: MEMBER_FLAGS, env: { ...MEMBER_ENV, ...process.env } });
  const kill = (): void => void child.kill("SIGKILL");
  // It goes before the listener that removes the scratch directory.
  process.prependListener("exit", kill);
  const outcome: Outcome = { results: new Map(), skipped: new Map(), step: "open" };
  const memory = new MemoryWatch();
  memory.add(child.pid!);
  let hasEnded = false;
  // A step gets its own length, and a millisecond for each record.
  const limitMs = MAINTENANCE_MS_MAX + 1000 * task.seconds + task.keyCount;
  const giveUp = (): void => {
    hasEnded = true;
    outcome.failure = `the step has not ended in ${Math.round(limitMs / 60_000)} minutes`;
    kill();
  };
  let late = nodeClock.after(limitMs, giveUp);
  child.on("message", (message: EngineMessage) => {
    if (hasEnded) return;
    late.clear();
    late = nodeClock.after(limitMs, giveUp);
    if (message.kind === "step") outcome.step = message.name;
    else if (message.kind === "result") {
      outcome.results.set(outcome.step, recordOf(message.result, memory.takePeak()));
    } else if (message.kind === "skipped") {
      outcome.skipped.set(outcome.step, message.reason);
    } else if (message.kind === "end") {
      hasEnded = true;
      outcome.failure = message.failure;
      outcome.otherCores = meter.otherCores(processUsage(child.pid!).cpuSeconds ?? Number.NaN);
      kill();
    }
  });
  try {
    child.send(task);
    const [code, signal] = await once(child, "close");
    if (hasEnded) return outcome;
    const how = signal === null ? `exited with code ${code}` : `was ended by ${signal}`;
    const hint = code === 0 ? ": a promise of the engine may never settle" : "";
    return { ...outcome, signal, failure: `its process ${how}${hint}` };
  } finally {
    late.clear();
    memory.stop();
    process.off("exit", kill);
  }
}

function recordOf(
  step: StepResult,
  anonymousPeakBytes: number,
): Omit<RunRecord, "workload" | "target" | "round"> {
  const { unit, count, ms, latenciesMs = [], figures = {}, timeline = [], ...costs } = step;
  const result = timedResult(latenciesMs, { unit, count, seconds: ms / 1000, figures });
  const unknown = { cpuSeconds: undefined, rssBytes: undefined, writeAmplification: undefined };
  // The total would also count the latencies, of which a step may have more than it did work.
  return {
    ...unknown,
    ...costs,
    anonymousPeakBytes,
    result: { ...result, total: count, timeline },
  };
}
