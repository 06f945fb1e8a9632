import { resolve } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { MemoryFileSystem, messageOf } from "@kvorum/base";
import { checkOptions, nodeClock, type OptionKinds, warnOfMisuse } from "@kvorum/base/node";
import type { Config, TlsConfig } from "./config/config.js";
import type { ListenUrl } from "./config/listen-url.js";
import { type ProgramOptions, readProgramOptions } from "./config/program-options.js";
import { createLogger } from "./observe/logger.js";
import { REMOVED } from "./serve/start-member.js";
import { type NodeOptions, type RunningNode, startNode } from "./serve/start-node.js";

export { StartError } from "./start-error.js";

export interface EmbedOptions extends ProgramOptions {
  /**
   * Receives each log line: a JSON object followed by a newline. If the callback throws, the first
   * error is emitted as a process warning. Default: nothing is logged.
   */
  readonly onLogLine?: (line: string) => void;
  /**
   * Called once if the log or the engine fails, or if this member is removed from its cluster. The
   * member no longer serves and begins to shut down; `stop` waits for the shutdown to finish.
   * Default: the error is thrown as an uncaught exception, which ends the process.
   */
  readonly onFault?: (error: unknown) => void;
  /** Aborts the start, which otherwise waits indefinitely for a quorum. Ignored once started. */
  readonly signal?: AbortSignal;
}

const OPTION_KINDS: OptionKinds<EmbedOptions> = {
  dataDir: "other",
  backend: "other",
  listenClientUrl: "other",
  flags: "other",
  onLogLine: "other",
  onFault: "other",
  signal: "other",
};

/** An etcd-compatible server inside this process. */
export interface EmbeddedServer {
  /** "host:port" for clients. */
  readonly endpoints: readonly string[];
  /** Answers pending requests, makes everything durable and closes; idempotent. */
  stop(): Promise<void>;
}

/**
 * Starts a member in this process and resolves once it is serving. It touches no global state, so
 * several members can run side by side, each with its own data directory.
 * @throws StartError that says what failed, or that the member was removed from its cluster, or
 *   that the start was aborted; Error if an option is invalid, or if the engine needs a `dataDir`
 *   and none is given
 */
export async function startEmbedded(options: EmbedOptions): Promise<EmbeddedServer> {
  checkOptions("startEmbedded", options, OPTION_KINDS);
  const { onLogLine, signal } = options;
  const { config, hasDataDir, commandLine } = readProgramOptions(options);
  warnOfUnusedTls(config);
  const disk = hasDataDir ? undefined : await memoryDisk(config);
  const logger = createLogger({
    config: config.logging,
    clock: nodeClock,
    sink: { write: logWriter(onLogLine), close: () => {} },
  });
  /** A fault that fails the start is thrown there, and not a second time. */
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
    // No process ends here, and its timers and clients would run into the fault again and again.
    stop().catch((cause: unknown) => logger.warn("failed to stop", { error: String(cause) }));
    tell(error);
  };
  /** A start that fails has stopped by itself, and tells its caller. */
  const stop = (): Promise<void> =>
    started.then(
      (node) => node.stop(),
      () => {},
    );
  const started: Promise<RunningNode> = startNode({
    config: withFixedFiles(hasDataDir ? withFixedPlaces(config) : config),
    logger,
    onFault,
    signal,
    commandLine: ["kvorum (embedded)", ...commandLine],
    onRemoved: () => onFault(new Error(REMOVED)),
    ...(disk === undefined ? {} : { disk }),
  });
  const node = await started;
  return { endpoints: node.addresses, stop: () => node.stop() };
}

/** The log says the same, but by default nobody reads it. */
function warnOfUnusedTls({ clientTls, listen }: Config): void {
  const wantsTls =
    clientTls.certFile !== undefined || clientTls.autoTls || clientTls.clientCertAuth;
  const isSecure = ({ scheme }: ListenUrl) => scheme === "https" || scheme === "unixs";
  if (!wantsTls || [...listen.clientUrls, ...listen.clientHttpUrls].some(isSecure)) return;
  warnOfMisuse(
    "startEmbedded serves without TLS despite its flags: give an https:// listenClientUrl",
  );
}

/** An error here would break off a start or a stop, and leave a member that nobody can end. */
function logWriter(onLogLine: EmbedOptions["onLogLine"]): (line: string) => void {
  let hasThrown = false;
  return (line) => {
    try {
      onLogLine?.(line);
    } catch (error) {
      if (!hasThrown) process.emitWarning(`Kvorum's onLogLine threw: ${messageOf(error)}`);
      hasThrown = true;
    }
  };
}

function throwUncaught(error: unknown): void {
  nodeClock.soon(() => {
    throw error;
  });
}

/** The program may change its working directory while the member runs. */
function withFixedPlaces(config: Config): Config {
  const { dataDir, walDir } = config.member;
  const places = { dataDir: resolve(dataDir), walDir: walDir && resolve(walDir) };
  return { ...config, member: { ...config.member, ...places } };
}

/** The same for certificates, which are read again when they change. */
function withFixedFiles(config: Config): Config {
  return { ...config, clientTls: fixedTls(config.clientTls), peerTls: fixedTls(config.peerTls) };
}

function fixedTls(tls: TlsConfig): TlsConfig {
  const fixed = (path: string | undefined) => path && resolve(path);
  return {
    ...{ ...tls, certFile: fixed(tls.certFile), keyFile: fixed(tls.keyFile) },
    ...{ clientCertFile: fixed(tls.clientCertFile), clientKeyFile: fixed(tls.clientKeyFile) },
    ...{ trustedCaFile: fixed(tls.trustedCaFile), crlFile: fixed(tls.crlFile) },
  };
}

/** For a member without a directory. @throws Error when something of it needs one */
async function memoryDisk(config: Config): Promise<NodeOptions["disk"]> {
  const { engine } = config.backend;
  const { capabilities } = await loadEngine(engine);
  const hasAutoTls = config.clientTls.autoTls || config.peerTls.autoTls;
  if (capabilities.persistent || hasAutoTls) {
    const why = hasAutoTls ? "generated certificates are" : `the engine ${engine} is`;
    throw new Error(`dataDir is missing: ${why} kept in files; only "memory" does without`);
  }
  const lockDirectory = async () => ({ release: async () => {} });
  return { fs: new MemoryFileSystem(), lockDirectory, isEphemeral: true };
}
