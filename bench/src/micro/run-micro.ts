import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import { Bench } from "tinybench";
import { BenchError } from "../bench-error.js";
import type { Target } from "../compare/target.js";
import { formatNumber, shortName } from "../report/format.js";
import { bordered } from "../report/terminal.js";
import { CODEC_STAGE } from "./codec-stage.js";
import { ENGINE_STAGE } from "./engine-stage.js";
import { GRPC_STAGE } from "./grpc-stage.js";
import { RAFT_STAGE } from "./raft-stage.js";
import type { MicroCase, Stage } from "./stage.js";
import { STORE_STAGE } from "./store-stage.js";
import { TREE_INDEX_STAGE } from "./tree-index-stage.js";
import { WAL_STAGE } from "./wal-stage.js";
import { WATCH_STAGE } from "./watch-stage.js";

const STAGES: readonly Stage[] = [
  CODEC_STAGE,
  GRPC_STAGE,
  RAFT_STAGE,
  WAL_STAGE,
  TREE_INDEX_STAGE,
  WATCH_STAGE,
  STORE_STAGE,
  ENGINE_STAGE,
];
/** Milliseconds of one case, beside its warm-up. */
const TIME_MS = 400;

/**
 * Times the stages of a node one by one, on every engine where the engine matters.
 * @throws BenchError
 */
export async function runMicro(options: {
  readonly engines: readonly Target[];
  readonly stages: string | undefined;
}): Promise<number> {
  const table = [["stage", "engine", "case", "median, us", "mean +- %", "a second"]];
  for (const stage of chooseStages(options.stages)) {
    for (const target of stage.isPerEngine ? options.engines : [undefined]) {
      const engine = shortName(target?.name ?? "");
      const rows = await runStage(stage, target?.backend ?? "memory").catch((cause: unknown) => {
        if (target === undefined) throw cause;
        const message = `${engine}: the stage ${stage.name} failed: ${messageOf(cause)}`;
        throw new BenchError("CHECK", message, { cause });
      });
      table.push(...rows.map((row) => [stage.name, engine, ...row]));
    }
  }
  console.log(bordered(table, 3));
  return 0;
}

function chooseStages(names: string | undefined): readonly Stage[] {
  if (names === undefined) return STAGES;
  return names.split(",").map((name) => {
    const found = STAGES.find((stage) => stage.name === name);
    if (found !== undefined) return found;
    const known = STAGES.map((stage) => stage.name).join(", ");
    throw new BenchError("USAGE", `no stage is called ${name}; there are: ${known}`);
  });
}

/** The cells of each case. */
async function runStage(stage: Stage, engineName: string): Promise<string[][]> {
  const engine = await loadEngine(engineName);
  const directory = mkdtempSync(join(tmpdir(), "kvorum-micro-"));
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  // A signal ends the process without running `finally`.
  process.once("exit", remove);
  try {
    const open = await stage.open({ directory: join(directory, "data"), engine });
    const bench = new Bench({
      time: TIME_MS,
      warmupTime: TIME_MS / 4,
      iterations: 5,
      throws: true,
    });
    for (const { name, run } of open.cases) bench.add(name, run);
    await bench.run();
    await open.close();
    return open.cases.map((timed, i) => cells(timed, bench.tasks[i]!.result));
  } finally {
    process.off("exit", remove);
    remove();
  }
}

function cells(timed: MicroCase, result: Bench["tasks"][number]["result"]): string[] {
  if (result.state !== "completed") return [timed.name, "-", "-", "-"];
  const eachUs = (result.latency.p50 * 1000) / timed.operations;
  return [
    timed.name,
    formatNumber(eachUs),
    result.latency.rme.toFixed(1),
    formatNumber(1e6 / eachUs),
  ];
}
