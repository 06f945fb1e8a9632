import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { nodeFileSystem } from "@kvorum/base/node";
import type { ComparisonOptions, Session } from "../compare/comparison-session.js";
import { processUsage } from "../compare/process-usage.js";
import { inSession, orderOf } from "../compare/run-comparison.js";
import type { Comparison, RunRecord } from "../compare/run-record.js";
import type { Target } from "../compare/target.js";
import { TurnMeter } from "../compare/turn-meter.js";
import { resultOf } from "../load/load-result.js";
import { Tally } from "../load/tally.js";
import type { EngineMessage, EngineRequest } from "./engine-process.js";
import type { StepResult } from "./measure-engine.js";
import { ENGINE_STEPS } from "./steps.js";

const SCRIPT = fileURLToPath(new URL("../../dist/engines/engine-process.js", import.meta.url));

/** The heap settings of packages/server/bin/kvorum.js, which decide what an allocation costs. */
const MEMBER_FLAGS = ["--max-semi-space-size=8", "--initial-old-space-size=128"];
const MEMBER_ENV = {
  MALLOC_ARENA_MAX: "1",
  MALLOC_MMAP_THRESHOLD_: "1048576",
  MALLOC_TRIM_THRESHOLD_: "16777216",
};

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
    workloads: Object.entries(ENGINE_STEPS).map(([name, title]) => ({ name, title })),
    runs,
  };
}

function hasFailed({ failures }: Pick<Comparison, "failures">, name: string): boolean {
  return failures.some(({ target }) => target === name);
}

async function runRound(session: Session, target: Target, round: number): Promise<void> {
  const { keyCount, valueBytes, entropy } = session.options.load;
  const directory = mkdtempSync(join(session.directory, "store-"));
  const task = { backend: target.backend!, directory, keyCount, valueBytes, entropy };
  const { results, step, failure, otherCores } = await runProcess(task);
  rmSync(directory, { recursive: true, force: true });
  // Otherwise the next engine's first sync would commit this removal to the journal.
  await nodeFileSystem.syncDirectory(session.directory);
  const run = { target: target.name, round };
  if (failure === undefined) {
    for (const [workload, result] of results) {
      session.runs.push({ ...run, workload, otherCores, ...recordOf(result) });
    }
  } else if (!session.options.isInterrupted()) {
    // A Ctrl-C reaches the engine's process too, which is no fault of the engine.
    session.failures.push({ ...run, workload: step, reason: failure });
  }
}

interface Outcome {
  readonly results: Map<string, StepResult>;
  /** The last step that began. */
  step: string;
  failure?: string | undefined;
  otherCores?: number | undefined;
}

/** Resolves once the process has exited. */
async function runProcess(task: EngineRequest): Promise<Outcome> {
  const meter = new TurnMeter();
  const child = fork(SCRIPT, { execArgv: MEMBER_FLAGS, env: { ...MEMBER_ENV, ...process.env } });
  const kill = (): void => void child.kill("SIGKILL");
  // It goes before the listener that removes the scratch directory.
  process.prependListener("exit", kill);
  const outcome: Outcome = { results: new Map(), step: "open" };
  let hasEnded = false;
  child.on("message", (message: EngineMessage) => {
    if (hasEnded) return;
    if (message.kind === "step") outcome.step = message.name;
    else if (message.kind === "result") outcome.results.set(outcome.step, message.result);
    else if (message.kind === "end") {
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
    return { ...outcome, failure: `its process ${how}${hint}` };
  } finally {
    process.off("exit", kill);
  }
}

function recordOf(step: StepResult): Omit<RunRecord, "workload" | "target" | "round"> {
  const { unit, count, ms, storeBytes, writeAmplification } = step;
  const result = resultOf(new Tally(ms), { unit, count, seconds: ms / 1000, untilMs: 0 });
  const disk = storeBytes === undefined ? {} : { storeBytes };
  return { result, writeAmplification, cpuSeconds: undefined, rssBytes: undefined, ...disk };
}
