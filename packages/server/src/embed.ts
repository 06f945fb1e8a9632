import { resolve } from "node:path";
import { checkedEngine, type Engine, loadEngine, shownBackend } from "@kvorum/backends";
import { MemoryFileSystem, messageOf, unknownProtection } from "@kvorum/base";
import { mapStacks, nodeClock, useIoThreads, warnOfMisuse } from "@kvorum/base/node";
import type { EngineObjects } from "./process/serve/choose-engine.ts";
import { type EmbeddedServer, embeddedServerOf } from "./process/serve/embedded-server.ts";
import { REMOVED } from "./process/serve/start-member.ts";
import { type NodeOptions, startNode } from "./process/serve/start-node.ts";
import type { Config, TlsConfig } from "./shared/config/config.ts";
import type { FlagName } from "./shared/config/flags.ts";
import {
  type ProgramOptions,
  readProgramOptions,
} from "./shared/config/sources/program-options.ts";
import { createLogger } from "./shared/observe/logger.ts";
import { PHASES } from "./shared/observe/phase.ts";

export type {
  EmbeddedClientOptions,
  EmbeddedServer,
  Health,
} from "./process/serve/embedded-server.ts";
export { StartError } from "./shared/start-error.ts";

export interface EmbedOptions extends ProgramOptions {
  /**
   * Receives each log line: a JSON object followed by a newline. If the callback throws, the first
   * error is emitted as a process warning. Default: nothing is logged, but a start that waits for
   * long to join or found a cluster emits a process warning with the reason.
   */
  readonly onLogLine?: (line: string) => void;
  /**
   * Called once if the WAL or the engine fails, or if this member is removed from its cluster. The
   * member no longer serves and begins to shut down; `stop` waits for the shutdown to finish.
   * Default: the error is thrown as an uncaught exception, which ends the process.
   */
  readonly onFault?: (error: unknown) => void;
  /** Aborts the start, which otherwise waits indefinitely for a quorum. Ignored once started. */
  readonly signal?: AbortSignal;
}

/** `EmbedOptions` with engines as objects, such as the result of `defineEngine`. */
export interface EmbedEngineOptions extends Omit<EmbedOptions, "backend" | "previousBackend"> {
  readonly backend?: string | Engine;
  readonly previousBackend?: string | Engine;
}

/**
 * Starts a member in this process and resolves once it is serving. Several members can run side by
 * side, each with its own data directory. They share the process's IO threads, which end with the
 * last of them. With `await using`, the member stops at the end of the block, and a failure of that
 * stop becomes a process warning.
 * @throws StartError that says what failed, or that the member was removed from its cluster, or
 *   that the start was aborted; Error if an option is invalid, if the engine needs a `dataDir`
 *   and none is given, or if Node is too old
 */
export async function startEmbedded(
  options: EmbedEngineOptions = {},
): Promise<EmbeddedServer & AsyncDisposable> {
  const { node } = process.versions;
  const [major = 0, minor = 0] = node.split(".").map(Number);
  // npm only warns of `engines`, and a member would fail later, at the first function that is missing.
  if (major < 26 || (major === 26 && minor < 15)) {
    throw new Error(`Node ${node} is too old for Kvorum: use 26.15 or later`);
  }
  const lost = unknownProtection(options, []);
  if (lost !== undefined) {
    const remedy = 'give it in flags, such as { "trusted-ca-file": "ca.pem" }';
    throw new Error(`startEmbedded has no option ${JSON.stringify(lost)}: ${remedy}`);
  }
  const { onLogLine, signal } = options;
  const { named, engines } = splitEngines(options);
  const { config, hasDataDir, commandLine } = readProgramOptions(named);
  const disk = hasDataDir ? undefined : await memoryDisk(config, engines.engine);
  const logger = createLogger({
    config: config.logging,
    clock: nodeClock,
    sink: { write: logWriter(onLogLine ?? warnOfWait), close: () => {} },
  });
  /** A fault that fails the start is thrown by the start, and not a second time. */
  const throwOnceStarted = (error: unknown) =>
    void started.then(
      () => throwUncaught(error),
      () => {},
    );
  const { onFault: tell = throwOnceStarted } = options;
  let hasFailed = false;
  const onFault = (error: unknown): void => {
    if (hasFailed) return;
    hasFailed = true;
    // The process keeps running, so stop the member. Otherwise its timers and clients would hit the
    // fault again and again.
    stop().catch((cause: unknown) => logger.warn("failed to stop", { error: String(cause) }));
    mapStacks(error);
    tell(error);
  };
  /** A failed start has already stopped the member, and reports the error to its caller. */
  const stop = (): Promise<void> =>
    started.then(
      (server) => server.stop(),
      () => {},
    );
  const releaseThreads = disk === undefined ? useIoThreads() : () => {};
  const started: Promise<EmbeddedServer & AsyncDisposable> = startNode({
    config: {
      ...withAbsoluteTlsFiles(hasDataDir ? withAbsoluteDirs(config) : config),
      // No service manager would start the member again.
      checks: { ...config.checks, exitsForRepair: false },
    },
    logger,
    onFault,
    signal,
    engines,
    commandLine: ["kvorum (embedded)", ...commandLine],
    onRemoved: () => onFault(new Error(REMOVED)),
    ...(disk === undefined ? {} : { disk }),
  }).then((node) =>
    embeddedServerOf({ ...node, stop: () => node.stop().finally(releaseThreads) }, logger),
  );
  return started.catch((error: unknown) => {
    releaseThreads();
    mapStacks(error);
    throw error;
  });
}

/**
 * Replaces engine objects by their names, as the configuration holds only text.
 * @throws BackendError "ENGINE" for an object that is not an engine
 */
function splitEngines({ backend, previousBackend, ...rest }: EmbedEngineOptions): {
  readonly named: ProgramOptions;
  readonly engines: EngineObjects;
} {
  const [engine, previous] = [backend, previousBackend].map((value) =>
    isEngineObject(value) ? checkedEngine(value) : undefined,
  );
  const named = {
    ...rest,
    backend: engine?.name ?? (backend as string | undefined),
    previousBackend: previous?.name ?? (previousBackend as string | undefined),
  };
  // As for any option, its entry in `flags` overrides it.
  const isOverridden = (flag: FlagName) => (rest.flags?.[flag] ?? undefined) !== undefined;
  const engines = {
    engine: isOverridden("backend") ? undefined : engine,
    previous: isOverridden("previous-backend") ? undefined : previous,
  };
  return { named, engines };
}

/** Other objects, such as a URL, are read as text. */
function isEngineObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && ("open" in value || "name" in value);
}

/**
 * Catches the callback's errors. They would interrupt a start or a stop, and leave a member that
 * can't be stopped.
 */
function logWriter(onLogLine: (line: string) => void): (line: string) => void {
  let hasThrown = false;
  return (line) => {
    try {
      onLogLine(line);
    } catch (error) {
      if (!hasThrown) process.emitWarning(`Kvorum's onLogLine threw: ${messageOf(error)}`);
      hasThrown = true;
    }
  };
}

/** Without a log, nothing else would tell why the start does not resolve. */
function warnOfWait(line: string): void {
  const { waitLine } = PHASES.searching;
  if (!line.includes(waitLine)) return;
  const { level, reason } = JSON.parse(line) as Record<string, unknown>;
  if (level === "warn") warnOfMisuse(`the member is ${waitLine}: ${reason}`);
}

function throwUncaught(error: unknown): void {
  nodeClock.soon(() => {
    throw error;
  });
}

/** Makes the directories absolute, since the program may change its working directory later. */
function withAbsoluteDirs(config: Config): Config {
  const { dataDir, walDir } = config.member;
  const dirs = { dataDir: resolve(dataDir), walDir: walDir && resolve(walDir) };
  return { ...config, member: { ...config.member, ...dirs } };
}

/** Makes the certificates' paths absolute too, since they are read again when they change. */
function withAbsoluteTlsFiles(config: Config): Config {
  return { ...config, clientTls: fixedTls(config.clientTls), peerTls: fixedTls(config.peerTls) };
}

function fixedTls(tls: TlsConfig): TlsConfig {
  const fixed = (path: string | undefined) => path && resolve(path);
  return {
    ...tls,
    certFile: fixed(tls.certFile),
    keyFile: fixed(tls.keyFile),
    clientCertFile: fixed(tls.clientCertFile),
    clientKeyFile: fixed(tls.clientKeyFile),
    trustedCaFile: fixed(tls.trustedCaFile),
    crlFile: fixed(tls.crlFile),
  };
}

/**
 * An in-memory disk for a member without a data directory.
 * @throws Error if the engine or generated certificates need a directory
 */
async function memoryDisk(config: Config, given: Engine | undefined): Promise<NodeOptions["disk"]> {
  const { engine } = config.backend;
  const { capabilities } = given ?? (await loadEngine(engine));
  const hasAutoTls = config.clientTls.autoTls || config.peerTls.autoTls;
  if (capabilities.persistent || hasAutoTls) {
    const why = hasAutoTls ? "generated certificates are" : `the engine ${shownBackend(engine)} is`;
    throw new Error(`dataDir is missing: ${why} kept in files; only "memory" does without`);
  }
  const lockDirectory = async () => ({ release: async () => {} });
  return { fs: new MemoryFileSystem(), lockDirectory, isEphemeral: true };
}
