import type { RequestListener } from "node:http";
import { etcdserverpb, healthpb, kvorumpb, v3electionpb, v3lockpb } from "@kvorum/api";
import { lockDirectory, nativeError, reserveSpace } from "@kvorum/backends";
import { hexId, messageOf } from "@kvorum/base";
import { loadNativeLibrary, nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { LimitsFile } from "../../api/rpc/usage-limits/limits-file.ts";
import type { MemberOptions } from "../../boot/member-options.ts";
import { repeatStart } from "../../boot/repeat-start.ts";
import { openRequestOutputs } from "../../operations/diagnostics/open-outputs.ts";
import type { EmptyMember } from "../../replication/peer/http/handlers/join-handlers.ts";
import type { Config, TlsConfig } from "../../shared/config/config.ts";
import type { ListenUrl } from "../../shared/config/listen-url.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { createMetrics, type Metrics } from "../../shared/observe/metrics.ts";
import { Phase } from "../../shared/observe/phase.ts";
import { StartError } from "../../shared/start-error.ts";
import { settleAutoTls } from "../../shared/tls/auto-tls.ts";
import type { Member } from "../member/member.ts";
import { type ChosenEngine, chooseEngine, type EngineObjects } from "./choose-engine.ts";
import type { ConversionDisplay } from "./convert-at-start.ts";
import { memberOptionsOf } from "./member-options-of.ts";
import { budgetUseOf, engineCountersOf, factsOf, statsOf } from "./member-stats.ts";
import { memoryBudgetsOf, sharedMemoryBytes } from "./memory-budgets.ts";
import { NodePorts, type Served } from "./node-ports.ts";
import { NodeRepair } from "./repair-at-start.ts";
import { StartLog } from "./start-log.ts";
import { startMember } from "./start-member.ts";
import { uiOfMember } from "./ui-of-member.ts";
import { openV2 } from "./v2-of-member.ts";
import { warnOfStored } from "./warn-of-stored.ts";

/** A node as the `kvorum` executable runs it: a member, its listeners and its HTTP endpoints. */
export interface RunningNode {
  readonly member: Member;
  /** "host:port" of each client listener. */
  readonly addresses: readonly string[];
  /** Graceful; idempotent. */
  stop(): Promise<void>;
}

export interface NodeOptions {
  readonly config: Config;
  readonly logger: Logger;
  /** As /debug/vars may show it to anybody: without secrets. */
  readonly commandLine: readonly string[];
  /** The log or the engine failed: the process must end. */
  readonly onFault: (error: unknown) => void;
  /** The member was removed from its cluster for good: the node should be stopped. */
  readonly onRemoved: () => void;
  /** Gives up the start. */
  readonly signal?: AbortSignal | undefined;
  /** Where the data directory is; absent: on this machine's disk. */
  readonly disk?: Pick<MemberOptions, "fs" | "lockDirectory" | "isEphemeral">;
  readonly engines?: EngineObjects;
  readonly conversionDisplay?: ConversionDisplay;
}

/** A node that has just started, with what a banner says of it. */
export interface StartedNode extends RunningNode {
  /** The engine in use and its settings. */
  readonly engine: string;
  /** The URL of the web console; undefined if no TCP port serves it. */
  readonly uiUrl: string | undefined;
}

/** Time that a stopping node gives its clients to end their calls; then they are cut off. */
const DRAIN_MAX_MS = 5_000;
/**
 * The same for the other members; a leader still needs them after that, to hand over leadership.
 */
const PEERS_MAX_MS = 15_000;
/**
 * How long a stopping member stays open for HTTP requests. It is shorter than `DRAIN_MAX_MS`, so a
 * probe that waits for a lost quorum gets its error before it is cut off.
 */
const HTTP_DRAIN_MAX_MS = 1_000;

/**
 * Binds the listeners, starts the member, and serves.
 * @throws StartError saying what failed, with which address or file, and what to do
 */
export async function startNode(given: NodeOptions): Promise<StartedNode> {
  const { logger, disk = { fs: { ...nodeFileSystem, reserveSpace } } } = given;
  requireKoffi();
  const limitsFile = openLimitsFile(given);
  let found = await readDirectory(given, disk);
  const [config, phase] = [found.config, new Phase({ clock: nodeClock, logger })];
  const options = { ...given, config, phase };
  const backup = await openBackupIfSet(config, logger);
  const repair = new NodeRepair({
    config,
    archive: backup?.repairSource,
    display: given.conversionDisplay,
    onBegin: () => ports.serveWhileRepairing(metrics),
  });
  const ports: NodePorts = await NodePorts.bind({ ...options, repair });
  const { clientMemory } = ports;
  const certificates = () => ports.certificates.list();
  let member: Member | undefined;
  const budgets = memoryBudgetsOf(sharedMemoryBytes(), config.backend.cacheBytes);
  const metrics: Metrics = createMetrics({
    services: SERVICES,
    extensive: config.metrics.extensive,
    featureGates: config.featureGates,
    clock: nodeClock,
    families: backup?.families,
    stats: () => ({ ...(member && statsOf(member)), isServing: Number(phase.isServing) }),
    budgets: () => (member === undefined ? [] : budgetUseOf(member, budgets, clientMemory)),
    facts: () => ({
      ...factsOf(member, { engine: found.chosen.engine.name, repairing: repair.running?.reason }),
      certificates: certificates(),
      engineCounters: member && engineCountersOf(member, logger),
    }),
  });
  const { onFault, onRemoved, signal } = options;
  const onEmpty = (empty: EmptyMember | undefined) => ports.serveWhileEmpty(empty);
  const hasSpareDescriptors = () => ports.hasSpareDescriptors;
  const parts = { ...disk, metrics, phase, logger, onFault, onRemoved, signal, clientMemory };
  const hosted = { ...backup?.founding, limitsFile, certificates, onEmpty };
  const start = async (attempt: number): Promise<Member> => {
    member = undefined;
    ports.serveWhileStarting(metrics);
    if (attempt > 0) found = await readDirectory(given, disk);
    const { chosen, startLog } = found;
    await startLog.starting(disk.fs, chosen.label);
    const outputs = await openRequestOutputs(config.diagnostics, { logger, metrics });
    const onOpened = (opened: Member, peerHandler: RequestListener): void => {
      member = opened;
      member.requests.attach(outputs);
      backup?.attach(opened);
      opened.peerCheck.watch().catch(onFault);
      ports.serveOpened({ member, metrics }, peerHandler);
    };
    try {
      const { engine } = chosen;
      const memberOptions = memberOptionsOf(config, { ...parts, engine, hasSpareDescriptors });
      await convertIfNeeded(options, { chosen, memberOptions, repair });
      return await startMember({ ...memberOptions, ...hosted }, onOpened, repair);
    } catch (error) {
      await outputs.close();
      throw error;
    }
  };
  member = await repeatStart({ phase, logger, onEmpty }, start).catch((error: unknown) => {
    ports.close();
    throw startErrorOf(error, phase, signal);
  });
  const served = await serveClients({ member, metrics }, ports, options);
  found.startLog.serving(hexId(member.id));
  return { ...running(served, ports), engine: found.chosen.label, uiUrl: served.ui && ports.uiUrl };
}

/**
 * Reads what the data directory decides: the engine, and the generated certificates. These keep
 * their paths when the start begins again, so the bound ports find them.
 */
async function readDirectory(given: NodeOptions, { fs }: Pick<MemberOptions, "fs">) {
  const chosen = await chooseEngine({ ...given, fs });
  const startLog = new StartLog(given.config, given.logger);
  await startLog.found(fs);
  return { chosen, startLog, config: await withGeneratedCertificates(given) };
}

/** Opens the optional APIs, and hands the client ports to the member. */
async function serveClients(
  { member, metrics }: Pick<Served, "member" | "metrics">,
  ports: NodePorts,
  { config, logger }: NodeOptions,
): Promise<Served> {
  const v2 = config.http.servesV2 ? await openV2(member, config, logger) : undefined;
  // The console calls the API in JSON.
  const servesUi = config.http.servesUi && config.grpc.gateway;
  const metricsText = () => metrics.text();
  const ui = servesUi ? uiOfMember({ member, config, logger, metricsText }) : undefined;
  warnOfStored(member, config, logger);
  ports.serveClients({ member, metrics, v2, ui });
  return { member, metrics, v2, ui };
}

/** The backup's code is loaded only if it is needed. */
async function openBackupIfSet({ backup }: Config, logger: Logger) {
  if (backup === undefined) return undefined;
  const { openBackup } = await import("../../operations/backup/node-backup.ts");
  return openBackup(backup, logger);
}

function openLimitsFile({ config, logger }: NodeOptions): LimitsFile | undefined {
  const path = config.limits.limitsPath;
  try {
    return path === undefined ? undefined : new LimitsFile(path, logger);
  } catch (cause) {
    const message = `--limits-file can't be used: ${messageOf(cause)}`;
    throw new StartError("failed to read the limits file", message, { cause });
  }
}

/** Runs once the ports are bound and the flags are checked, so a start that must fail converts nothing. */
async function convertIfNeeded(
  options: NodeOptions,
  start: {
    readonly chosen: ChosenEngine;
    readonly memberOptions: MemberOptions;
    readonly repair: NodeRepair;
  },
): Promise<void> {
  const { config, engines, conversionDisplay: display } = options;
  const { chosen, memberOptions, repair } = start;
  if (chosen.convertFrom === undefined && !chosen.adopts) return;
  memberOptions.phase.enter("converting");
  if (chosen.convertFrom === undefined) {
    const { adoptAtStart } = await import("./adopt-at-start.ts");
    await adoptAtStart(memberOptions, { config, display });
  } else {
    const { convertAtStart } = await import("./convert-at-start.ts");
    const stored = chosen.convertFrom;
    await convertAtStart(memberOptions, { config, stored, engines, display, repair });
  }
  memberOptions.phase.enter("opening");
}

function startErrorOf(error: unknown, phase: Phase, signal: AbortSignal | undefined): StartError {
  if (error instanceof StartError && error.level === "error") return error;
  return new StartError("discovery failed", explained(error, phase, signal), { cause: error });
}

function explained(error: unknown, phase: Phase, signal: AbortSignal | undefined): string {
  const message = messageOf(error);
  if (signal?.aborted && phase.name === "searching")
    return `${message} while it waited: ${phase.reason}`;
  // Plug'n'Play replaces Node's file handles by its own, which can't sync.
  if (process.versions.pnp === undefined || !message.includes("not implemented")) return message;
  return `${message} Yarn's Plug'n'Play can't sync files: set "nodeLinker: node-modules" in .yarnrc.yml`;
}

function running(
  { member, v2, ui }: Pick<Served, "member" | "v2" | "ui">,
  ports: NodePorts,
): RunningNode {
  const { listening } = ports;
  const close = () => ports.close();
  return {
    member,
    addresses: listening
      .filter(({ serves }) => serves.startsWith("grpc"))
      .map(({ listener }) => listener.address),
    async stop() {
      const httpDrained = Promise.all(listening.map(({ listener }) => listener.drain()));
      const closeClients = () => {
        for (const { listener } of listening) listener.close();
      };
      const timers = [
        nodeClock.after(DRAIN_MAX_MS, closeClients),
        nodeClock.after(PEERS_MAX_MS, close),
      ];
      const patience = new Promise<void>((over) =>
        timers.push(nodeClock.after(HTTP_DRAIN_MAX_MS, over)),
      );
      try {
        v2?.stop();
        ui?.stop();
        await member.stop(Promise.race([httpDrained, patience]));
        await httpDrained;
      } finally {
        for (const timer of timers) timer.clear();
        close();
      }
    },
  };
}

/** The configuration with the files of `--peer-auto-tls` and `--auto-tls` in it. */
async function withGeneratedCertificates({ config, logger }: NodeOptions): Promise<Config> {
  const { clientTls, peerTls, listen, member } = config;
  const disk = { dataDir: member.dataDir, fs: nodeFileSystem, lock: lockDirectory };
  const common = { ...disk, clock: nodeClock, logger };
  const settle = (endpoint: "client" | "peer", tls: TlsConfig, listenUrls: readonly ListenUrl[]) =>
    settleAutoTls({ ...common, config: tls, endpoint, listenUrls }).catch((cause: unknown) => {
      const line = `failed to get ${endpoint} self-signed certs`;
      throw new StartError(line, messageOf(cause), { cause });
    });
  return {
    ...config,
    peerTls: await settle("peer", peerTls, listen.peerUrls),
    clientTls: await settle("client", clientTls, [...listen.clientUrls, ...listen.clientHttpUrls]),
  };
}

/** Every service that is served, for the metrics' lines. */
const SERVICES = [
  etcdserverpb.KVDefinition,
  etcdserverpb.WatchDefinition,
  etcdserverpb.LeaseDefinition,
  etcdserverpb.ClusterDefinition,
  etcdserverpb.MaintenanceDefinition,
  etcdserverpb.AuthDefinition,
  v3electionpb.ElectionDefinition,
  v3lockpb.LockDefinition,
  healthpb.HealthDefinition,
  kvorumpb.DiagnosticsDefinition,
];

/** A broken installation must fail the start, and not the first WAL segment that is added later. */
function requireKoffi(): void {
  try {
    loadNativeLibrary(null);
  } catch (cause) {
    throw new StartError("a library can't be loaded", nativeError("koffi", cause).message, {
      cause,
    });
  }
}
