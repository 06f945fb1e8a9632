import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { getHeapStatistics } from "node:v8";
import { redactorOf } from "@kvorum/backends";
import { messageOf, stackOf } from "@kvorum/base";
import {
  ignoreDebugSignal,
  nodeClock,
  reportCrashesWithSourceLines,
  withManualPaths,
} from "@kvorum/base/node";
import { StorageError } from "./data-dir/storage-error.ts";
import { boundGarbage, collectSmallHeap } from "./process/executable/bound-garbage.ts";
import { leaveRemovedDirectory } from "./process/executable/leave-removed-directory.ts";
import { OperatorConsole } from "./process/executable/operator-console.ts";
import { prepareExit } from "./process/executable/prepare-exit.ts";
import { releaseWhenIdle, trimHeap } from "./process/executable/release-when-idle.ts";
import { type Notify, openServiceManager } from "./process/executable/service-manager.ts";
import { showAsEtcd } from "./process/executable/show-as-etcd.ts";
import {
  explainFailedStart,
  explainFault,
  explainRefusedConfig,
  explainRemoval,
  explainUnopenedLog,
  moduleStack,
} from "./process/executable/start-failure.ts";
import { Stopper } from "./process/executable/stopper.ts";
import type { ConversionDisplay } from "./process/serve/convert-at-start.ts";
import { sharedMemoryBytes } from "./process/serve/memory-budgets.ts";
import { type NodeOptions, type StartedNode, startNode } from "./process/serve/start-node.ts";
import type { Config, LoggingConfig } from "./shared/config/config.ts";
import { detectDefaultHost } from "./shared/config/default-host.ts";
import { hideSecrets } from "./shared/config/hide-secrets.ts";
import { defaultLogging } from "./shared/config/log-config.ts";
import type { Notice } from "./shared/config/notice.ts";
import { type ParseResult, parseConfig } from "./shared/config/parse-config.ts";
import { createLogger, type NodeLogger } from "./shared/observe/logger.ts";
import { programName } from "./shared/observe/program-name.ts";
import { StartError } from "./shared/start-error.ts";

/**
 * The time that each report asks systemd for. The last one must cover the rest of the start. Source:
 * systemd's DefaultTimeoutStartSec.
 */
const EXTEND_TIMEOUT_USEC = 90_000_000;

/** V8 frees the buffers that a collection has found in another thread, well within this time. */
const BUFFERS_FREED_MS = 500;

/** The `kvorum` executable: the only place that reads the process and ends it. */
async function main(): Promise<void> {
  // Node's deprecations are notices to developers, and no lines of the log.
  process.noDeprecation = true;
  ignoreDebugSignal();
  reportCrashesWithSourceLines();
  if (process.argv[2] === "cluster") {
    const { runLocalCluster } = await import("./process/executable/local-cluster/local-cluster.ts");
    return runLocalCluster(process.argv.slice(3));
  }
  const parsed = parseConfig({
    argv: process.argv.slice(2),
    env: process.env,
    readFile: (path) => readFileSync(path),
    hasMember: (dataDir) => existsSync(join(dataDir, "member")),
    defaultHost: detectDefaultHost(),
    isCalledEtcd: programName() === "etcd",
    runtime: {
      nodeVersion: process.version,
      platform: process.platform,
      architecture: process.arch,
    },
  });
  if (parsed.kind !== "run") return printInsteadOfRunning(parsed);
  // As lines of the log are, a warning of Node's is lost where nobody reads; it must not end a member.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  leaveRemovedDirectory(parsed.config);
  await run(parsed);
}

function printInsteadOfRunning(parsed: Exclude<ParseResult, { kind: "run" }>): void {
  switch (parsed.kind) {
    case "help":
      process.stderr.write(parsed.usage);
      process.stdout.write(withManualPaths(parsed.text));
      break;
    case "version":
      process.stdout.write(parsed.text);
      break;
    case "error": {
      const logger = openLog(parsed.logging);
      writeNotices(logger, parsed.notices);
      process.stderr.write(parsed.lines.map((line) => `${line}\n`).join(""));
      new OperatorConsole(process.env).say(explainRefusedConfig(parsed));
      process.exitCode = parsed.exitCode;
      break;
    }
  }
}

async function run({ config, notices }: Extract<ParseResult, { kind: "run" }>): Promise<void> {
  const exit = prepareExit();
  const logger = openLog(config.logging);
  const operator = new OperatorConsole(process.env);
  if (programName() === "etcd") showAsEtcd(hideSecrets(process.argv.slice(2)), logger);
  writeNotices(logger, notices);
  // What nobody may catch: the state can't be trusted, so the process ends with what is durable.
  const end = (error: unknown) => {
    // A module may throw outside any call of ours, as when its connection breaks.
    const redact = redactorOf(config.backend.engine) ?? String;
    // The disk may be failing the engine too, and LMDB prints that error without a newline.
    if (error instanceof StorageError && ["NO_SPACE", "IO"].includes(error.code))
      logger.breakLine();
    logger.fatal("the node can't go on", { error: redact(stackOf(error)) });
    operator.say(explainFault(redact(messageOf(error))));
    exit(1);
  };
  process.on("uncaughtException", end);
  process.on("unhandledRejection", end);
  const notify = await openServiceManager(process.env.NOTIFY_SOCKET, logger);
  const stopper = new Stopper({ logger, exit, notify, onFault: end });
  // From here on: a member may wait for the others a long time before it serves.
  stopper.listen();
  let isServing = false;
  const node = await startStoppably(stopper, {
    config,
    logger,
    commandLine: [process.argv0, ...hideSecrets(process.argv.slice(1))],
    onFault: end,
    onRemoved() {
      if (!isServing) operator.say(explainRemoval(config));
      void stopper.removed();
    },
    conversionDisplay: conversionDisplay(operator, notify),
  }).catch((error: unknown) => {
    const line = error instanceof StartError ? error.line : "discovery failed";
    const fields = { error: messageOf(error), stack: moduleStack(error, config) };
    logger[error instanceof StartError ? error.level : "fatal"](line, fields);
    operator.say(explainFailedStart(messageOf(error), config));
    return exit(1);
  });
  isServing = true;
  stopper.serving(node);
  // The launcher, scripts/package/launcher/, has flags of V8 that would have slowed the start down.
  (process as NodeJS.EventEmitter).emit("kvorum:serving");
  boundGarbage(nodeClock, sharedMemoryBytes());
  releaseMemoryWhenIdle(node, logger);
  await notify("READY=1");
  // Programs that run `etcd` on a pseudo-terminal expect nothing but log lines.
  const hasReader = process.stdout.isTTY && programName() !== "etcd";
  if (hasReader || process.env.KVORUM_BANNER === "1") {
    process.stdout.write(banner(config, node, notices));
  }
}

/** As `startNode`, but a signal during a conversion first lets it remove its half-built store. */
function startStoppably(
  stopper: Stopper,
  options: NodeOptions & { readonly conversionDisplay: ConversionDisplay },
): Promise<StartedNode> {
  const start = new AbortController();
  const { terminal, show } = options.conversionDisplay;
  const abort = async (): Promise<void> => {
    start.abort();
    await Promise.allSettled([started]);
  };
  const started: Promise<StartedNode> = startNode({
    ...options,
    signal: start.signal,
    conversionDisplay: {
      terminal,
      show(stage, text) {
        stopper.abortsStart(stage === "finished" ? undefined : abort);
        show(stage, text);
      },
    },
  });
  // An aborted start is no failure: the stopper ends the process.
  return started.catch((error: unknown) =>
    start.signal.aborted ? new Promise<never>(() => {}) : Promise.reject(error),
  );
}

function releaseMemoryWhenIdle(node: StartedNode, logger: NodeLogger): void {
  releaseWhenIdle({
    clock: nodeClock,
    workedMs: () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1_000;
    },
    served: () => {
      const { ranges, currentRevision } = node.member.store.store.stat();
      return ranges + currentRevision;
    },
    heldBytes: () => {
      const heap = getHeapStatistics();
      return heap.total_heap_size + heap.external_memory;
    },
    release: () => {
      node.member.store.store.releaseCaches();
      collectSmallHeap();
      nodeClock.after(BUFFERS_FREED_MS, () => {
        const reason = trimHeap();
        if (reason !== undefined) logger.debug("free memory stays with the process", { reason });
      });
    },
  });
}

/** The configured log; when that can't be opened, the default one says so and the process ends. */
function openLog(config: LoggingConfig): NodeLogger {
  try {
    return createLogger({ config, clock: nodeClock });
  } catch (error) {
    const logger = createLogger({ config: defaultLogging, clock: nodeClock });
    const reason = `--log-outputs: ${messageOf(error)}`;
    logger.fatal("failed to open the log", { error: reason });
    new OperatorConsole(process.env).say(explainUnopenedLog(reason));
    process.exit(1);
  }
}

function writeNotices(logger: NodeLogger, notices: readonly Notice[]): void {
  for (const notice of notices) logger[notice.level](notice.message, notice.fields);
}

function banner(config: Config, node: StartedNode, notices: readonly Notice[]): string {
  const address = node.addresses[0] ?? "";
  return [
    "",
    `  Kvorum serves etcd's v3 API on ${node.addresses.join(", ")}`,
    `  engine     ${node.engine}`,
    `  data       ${config.member.dataDir}`,
    ...(node.uiUrl === undefined ? [] : [`  console    ${node.uiUrl}`]),
    `  try        npx kvorumctl --endpoints ${address} put hello world`,
    ...notices
      .filter(({ isAboutInput }) => isAboutInput)
      .map(({ message, fields }) => `  warning    ${message} ${JSON.stringify(fields)}`),
    "",
    "",
  ].join("\n");
}

// Not awaited: bin/kvorum.js loads this module by `require`, which takes none that waits.
void main();

/** Shows a conversion to the operator, and keeps systemd from timing the start out. */
function conversionDisplay(operator: OperatorConsole, notify: Notify): ConversionDisplay {
  const { terminal } = operator;
  return {
    terminal,
    show(stage, text) {
      if (stage !== "running" || terminal === undefined) operator.say(text);
      const status = stage === "running" ? text : "";
      const state = `EXTEND_TIMEOUT_USEC=${EXTEND_TIMEOUT_USEC}\nSTATUS=${status}`;
      void notify(state, { level: "debug" });
    },
  };
}
