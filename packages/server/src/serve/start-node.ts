import type { RequestListener } from "node:http";
import { hostname } from "node:os";
import { etcdserverpb, healthpb, kvorumpb, v3electionpb, v3lockpb } from "@kvorum/api";
import { lockDirectory, reserveSpace } from "@kvorum/backends";
import { hexId, messageOf } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { Config, TlsConfig } from "../config/config.js";
import type { ListenUrl } from "../config/listen-url.js";
import { openRequestOutputs } from "../diagnostics/open-outputs.js";
import type { RequestOutputs } from "../diagnostics/request-observer.js";
import type { AccessOptions } from "../http/access.js";
import { createClientHttp, createMetricsHttp } from "../http/client-http.js";
import type { HealthOptions } from "../http/health.js";
import type { NodeHealth } from "../http/node-health.js";
import type { Pages } from "../http/page.js";
import { bindClients, bindPeers, type Listening, tlsFields } from "../listen/bind-listeners.js";
import { connectionLimitOfProcess } from "../listen/connection-limit.js";
import type { PeerListener } from "../listen/peer-listener.js";
import type { Member } from "../member/member.js";
import type { MemberOptions } from "../member-options.js";
import type { Logger } from "../observe/logger.js";
import { createMetrics, type Metrics } from "../observe/metrics.js";
import { StartingHandler } from "../peer/http/starting-handler.js";
import { StartError } from "../start-error.js";
import { settleAutoTls } from "../tls/auto-tls.js";
import type { V2Api } from "../v2/v2-api.js";
import { type ChosenEngine, chooseEngine, type EngineObjects } from "./choose-engine.js";
import type { ConversionDisplay } from "./convert-at-start.js";
import { healthOf, healthWhileConverting } from "./member-health.js";
import { memberOptionsOf } from "./member-options-of.js";
import { budgetUseOf, factsOf, statsOf } from "./member-stats.js";
import { memoryBudgetsOf, sharedMemoryBytes } from "./memory-budgets.js";
import { NodeRepair } from "./repair-at-start.js";
import { StartLog } from "./start-log.js";
import { startMember } from "./start-member.js";
import { type MemberUi, uiOfMember } from "./ui-of-member.js";
import { openV2 } from "./v2-of-member.js";
import { warnOfStored } from "./warn-of-stored.js";

/** A node as the `kvorum` executable runs it: a member, its listeners and its pages. */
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
const PAGES_MAX_MS = 1_000;

/**
 * Binds the listeners, starts the member, and serves.
 * @throws StartError saying what failed, with which address or file, and what to do
 */
export async function startNode(given: NodeOptions): Promise<StartedNode> {
  const { logger, disk = { fs: { ...nodeFileSystem, reserveSpace } } } = given;
  const chosen = await chooseEngine({ ...given, fs: disk.fs });
  const { engine } = chosen;
  const startLog = new StartLog(given.config, logger);
  await startLog.found(disk.fs);
  const config = await withGeneratedCertificates(given);
  const options = { ...given, config };
  const backup =
    config.backup &&
    (await (await import("../backup/node-backup.js")).openBackup(config.backup, logger));
  const binding = { config, logger, connectionLimit: connectionLimitOfProcess(logger) };
  const peerPorts = await bindPeers(binding);
  const listening = await bindClients(binding).catch((error: unknown) => {
    for (const port of peerPorts) port.close();
    throw error;
  });
  const close = () => {
    for (const { listener } of listening) listener.close();
    for (const port of peerPorts) port.close();
  };
  let member: Member | undefined;
  let outputs: RequestOutputs | undefined;
  const repair = new NodeRepair({ config, archive: undefined, display: given.conversionDisplay });
  const budgets = memoryBudgetsOf(sharedMemoryBytes(), config.backend.cacheBytes);
  const metrics = createMetrics({
    services: SERVICES,
    extensive: config.metrics.extensive,
    featureGates: config.featureGates,
    clock: nodeClock,
    families: backup?.families,
    stats: () => (member === undefined ? {} : statsOf(member)),
    budgets: () => (member === undefined ? [] : budgetUseOf(member, budgets)),
    facts: () => factsOf(member, { engine: engine.name, repairing: repair.running?.reason }),
  });
  const { onFault, onRemoved, signal } = options;
  try {
    const { version: nodeVersion, platform, arch: architecture } = process;
    await startLog.starting(disk.fs, { nodeVersion, platform, architecture }, chosen.label);
    const parts = { ...disk, engine, metrics, logger, onFault, onRemoved, signal };
    const hasSpareDescriptors = () => binding.connectionLimit.hasPlenty;
    const peers = peersServer(peerPorts, options, repair);
    const serveMetrics = metricsServer(listening);
    void repair.begun.then(() => {
      peers.serveStarting();
      serveMetrics(serveWhileRepairing(options, { repair, metrics }, listening));
    });
    outputs = await openRequestOutputs(config.diagnostics, { logger, metrics });
    const onOpened = (opened: Member, peerHandler: RequestListener): void => {
      member = opened;
      member.requests.attach(outputs!);
      backup?.attach(opened);
      peers.handOver(peerHandler);
      serveMetrics(healthOptionsOf(options, { member, metrics }));
    };
    const memberOptions = memberOptionsOf(config, { ...parts, hasSpareDescriptors });
    await convertIfNeeded(options, { chosen, memberOptions, serveMetrics });
    member = await startMember(memberOptions, onOpened, repair);
  } catch (error) {
    close();
    await outputs?.close();
    if (error instanceof StartError && error.level === "error") throw error;
    throw new StartError("discovery failed", explained(error), { cause: error });
  }
  const v2 = config.http.servesV2 ? await openV2(member, config, logger) : undefined;
  // The page asks by the API in JSON.
  const servesUi = config.http.servesUi && config.grpc.gateway;
  const metricsText = () => metrics.text();
  const ui = servesUi ? uiOfMember({ member, config, logger, metricsText }) : undefined;
  repair.resume(serveClients(options, { member, metrics, v2, ui }, listening));
  startLog.serving(hexId(member.id));
  const uiUrl = ui && uiUrlOf(listening);
  return { ...running({ member, v2, ui }, listening, close), engine: chosen.label, uiUrl };
}

/** Runs once the ports are bound and the flags are checked, so a start that must fail converts nothing. */
async function convertIfNeeded(
  options: NodeOptions,
  start: {
    readonly chosen: ChosenEngine;
    readonly memberOptions: MemberOptions;
    readonly serveMetrics: (health: HealthOptions) => void;
  },
): Promise<void> {
  const { config, engines, conversionDisplay: display } = options;
  const { chosen, memberOptions } = start;
  if (chosen.convertFrom === undefined && !chosen.adopts) return;
  const { metrics } = memberOptions;
  const node = healthWhileConverting(() => metrics.text());
  start.serveMetrics(healthOptionsFor(options, { node, metrics }));
  if (chosen.convertFrom === undefined) {
    const { adoptAtStart } = await import("./adopt-at-start.js");
    return adoptAtStart(memberOptions, { config, display });
  }
  const { convertAtStart } = await import("./convert-at-start.js");
  await convertAtStart(memberOptions, { config, stored: chosen.convertFrom, engines, display });
}

/** The web console's URL on the first TCP port that serves HTTP. */
function uiUrlOf(listening: readonly Listening[]): string | undefined {
  const port = listening.find(
    ({ serves, listener }) =>
      serves.endsWith("http") && /^(\[.*\]|[\d.]+):\d+$/.test(listener.address),
  );
  if (port === undefined) return undefined;
  const address = port.listener.address.replace(/^(0\.0\.0\.0|\[::\]):/, "127.0.0.1:");
  return `${port.security.includes("plain") ? "http" : "https"}://${address}/ui/`;
}

/** Plug'n'Play replaces Node's file handles by its own, which can't sync. */
function explained(error: unknown): string {
  const message = messageOf(error);
  if (process.versions.pnp === undefined || !message.includes("not implemented")) return message;
  return `${message} Yarn's Plug'n'Play can't sync files: set "nodeLinker: node-modules" in .yarnrc.yml`;
}

/** The peer ports. Until the member has a handler, they hold connections or serve a starting one. */
function peersServer(
  ports: readonly PeerListener[],
  { config, logger }: NodeOptions,
  repair: NodeRepair,
): { serveStarting(): void; handOver(handler: RequestListener): void } {
  const starting = new StartingHandler(() => repair.running?.inbox);
  let isServing = false;
  const serve = (handler: RequestListener): void => {
    if (!isServing) for (const port of ports) port.serve(handler);
    isServing = true;
  };
  if (config.featureGates.InitialCorruptCheck) serve(starting.handle);
  return {
    serveStarting: () => serve(starting.handle),
    handOver(handler) {
      starting.handOver(handler);
      serve(handler);
      for (const { address } of ports) logger.info("serving peer traffic", { address });
    },
  };
}

/** Serves probes and metrics on the client ports. @returns their answers */
function serveWhileRepairing(
  options: NodeOptions,
  { repair, metrics }: { readonly repair: NodeRepair; readonly metrics: Metrics },
  listening: readonly Listening[],
): HealthOptions {
  const health = healthOptionsFor(options, { node: repair.health(() => metrics.text()), metrics });
  const pages = createClientHttp({
    ...health,
    ...accessOf(options.config),
    gateway: repair.defer,
    v2: repair.defer,
    ui: repair.defer,
    // The member checks the deferred requests again.
    refusesCommonNames: () => false,
  });
  for (const { listener, serves } of listening) {
    if (serves.endsWith("http")) listener.serveEarly(pages);
  }
  return health;
}

/** What answers on the node's ports; undefined: switched off. */
interface Served {
  readonly member: Member;
  readonly metrics: Metrics;
  readonly v2: V2Api | undefined;
  readonly ui: MemberUi | undefined;
}

/** @param close ends every connection of the node at once */
function running(
  { member, v2, ui }: Pick<Served, "member" | "v2" | "ui">,
  listening: readonly Listening[],
  close: () => void,
): RunningNode {
  return {
    member,
    addresses: listening
      .filter(({ serves }) => serves.startsWith("grpc"))
      .map(({ listener }) => listener.address),
    async stop() {
      const pagesDrained = Promise.all(listening.map(({ listener }) => listener.drain()));
      const closeClients = () => {
        for (const { listener } of listening) listener.close();
      };
      const timers = [
        nodeClock.after(DRAIN_MAX_MS, closeClients),
        nodeClock.after(PEERS_MAX_MS, close),
      ];
      const patience = new Promise<void>((over) =>
        timers.push(nodeClock.after(PAGES_MAX_MS, over)),
      );
      try {
        v2?.stop();
        ui?.stop();
        await member.stop(Promise.race([pagesDrained, patience]));
        await pagesDrained;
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

const SERVING = {
  plain: "serving client traffic insecurely; this is strongly discouraged!",
  tls: "serving client traffic securely",
} as const;

function healthOptionsOf(
  options: NodeOptions,
  { member, metrics }: Pick<Served, "member" | "metrics">,
): HealthOptions {
  const { commandLine } = options;
  const node = healthOf(member, { commandLine, metricsText: () => metrics.text() });
  return healthOptionsFor(options, { node, metrics });
}

function healthOptionsFor(
  { config, logger }: NodeOptions,
  { node, metrics }: { readonly node: NodeHealth; readonly metrics: Metrics },
): HealthOptions {
  return {
    node,
    requestTimeoutMs: config.raft.requestTimeoutMs,
    counters: metrics.labelled,
    logger,
  };
}

/**
 * Starts before the member serves, as in etcd. The member may wait minutes for a quorum or a large
 * snapshot, and an unanswered liveness probe would get it killed every time.
 * @returns a function that starts serving; a later call replaces the answers
 */
function metricsServer(listening: readonly Listening[]): (health: HealthOptions) => void {
  let pages: Pages | undefined;
  const http: Pages = (request, response) => pages?.(request, response);
  return (health) => {
    const isFirst = pages === undefined;
    pages = createMetricsHttp(health);
    for (const { listener, serves } of listening) {
      if (isFirst && serves === "metrics") listener.serve({ grpc: undefined, http });
    }
  };
}

function accessOf({
  http,
  listen,
  clustering,
}: Config): Omit<AccessOptions, "refusesCommonNames" | "logger"> {
  const urls = [...listen.clientUrls, ...clustering.advertiseClientUrls];
  const ownHosts = [hostname(), ...urls.map(({ host }) => host)];
  return { corsOrigins: http.corsOrigins, hostWhitelist: http.hostWhitelist, ownHosts };
}

/** @returns the pages of the client ports */
function serveClients(
  options: NodeOptions,
  served: Served,
  listening: readonly Listening[],
): Pages {
  const { config, logger } = options;
  const { member, v2, ui } = served;
  const pages = createClientHttp({
    ...healthOptionsOf(options, served),
    gateway: config.grpc.gateway ? member.gateway.pages : undefined,
    v2: v2?.pages,
    ui: ui?.pages,
    ...accessOf(config),
    refusesCommonNames: () =>
      config.clientTls.clientCertAuth && config.grpc.gateway && member.store.auth.isEnabled,
  });
  warnOfStored(member, config, logger);
  if (config.clientTls.certFile !== undefined || config.clientTls.keyFile !== undefined) {
    logger.info("starting with client TLS", tlsFields(config.clientTls));
  }
  for (const { listener, serves, security } of listening) {
    if (serves === "metrics") continue;
    logger.info("ready to serve client requests");
    listener.serve({
      grpc: serves === "http" ? undefined : member.grpc,
      http: serves === "grpc" ? undefined : pages,
    });
    for (const kind of security) {
      logger.info(SERVING[kind], { traffic: serves, address: listener.address });
    }
  }
  return pages;
}
