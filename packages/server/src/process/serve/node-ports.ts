import type { RequestListener } from "node:http";
import { hostname } from "node:os";
import { nodeClock } from "@kvorum/base/node";
import type { V2Api } from "../../api/v2/v2-api.ts";
import type { EmptyMember } from "../../replication/peer/http/handlers/join-handlers.ts";
import { StartingHandler } from "../../replication/peer/http/starting-handler.ts";
import { ClientMemory } from "../../shared/admission/client-memory.ts";
import type { Config } from "../../shared/config/config.ts";
import {
  type ClientHttpOptions,
  createClientHttp,
  createMetricsHttp,
} from "../../shared/http/client-http.ts";
import type { HttpHandler } from "../../shared/http/handler.ts";
import type { HealthOptions } from "../../shared/http/health.ts";
import type { NodeHealth } from "../../shared/http/node-health.ts";
import { respondError } from "../../shared/http/respond.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { Metrics } from "../../shared/observe/metrics.ts";
import type { Phase } from "../../shared/observe/phase.ts";
import { CertificateWatch } from "../../shared/tls/certificate-watch.ts";
import { bindClients, bindPeers, type Listening, tlsFields } from "../listen/bind-listeners.ts";
import { type ConnectionLimit, connectionLimitOfProcess } from "../listen/connection-limit.ts";
import type { PeerListener } from "../listen/peer-listener.ts";
import type { Member } from "../member/member.ts";
import { healthOf, healthWhileStarting } from "./member-health.ts";
import { clientBudgetOf, memoryBudgetsOf, sharedMemoryBytes } from "./memory-budgets.ts";
import type { NodeRepair } from "./repair-at-start.ts";
import type { MemberUi } from "./ui-of-member.ts";

export interface NodePortsOptions {
  readonly config: Config;
  readonly logger: Logger;
  /** As /debug/vars may show it to anybody: without secrets. */
  readonly commandLine: readonly string[];
  readonly repair: NodeRepair;
  readonly phase: Phase;
}

/** What is served on the node's ports; undefined: switched off. */
export interface Served {
  readonly member: Member;
  readonly metrics: Metrics;
  readonly v2: V2Api | undefined;
  readonly ui: MemberUi | undefined;
}

const SERVING = {
  plain: "serving client traffic insecurely; this is strongly discouraged!",
  tls: "serving client traffic securely",
} as const;

/**
 * A node's ports, and what they serve at each stage of its start. Connections to a port that
 * serves nothing yet wait.
 *
 * ```
 *              peers                metrics    clients
 *  starting    -                    probes     -
 *  empty       that it is empty     probes     -
 *  repairing   a donor's store      probes     probes
 *  opened      all                  all        as before
 *  serving     all                  all        all
 * ```
 */
export class NodePorts {
  /** The client and metrics ports. */
  readonly listening: readonly Listening[];
  /** The member charges its calls, watchers and leases to the same budget. */
  readonly clientMemory: ClientMemory;
  readonly certificates: CertificateWatch;
  readonly #options: NodePortsOptions;
  readonly #peerPorts: readonly PeerListener[];
  readonly #connectionLimit: ConnectionLimit;
  readonly #starting: StartingHandler;
  #servesPeers = false;
  #metricsHandler: HttpHandler | undefined;

  /** @throws StartError naming the address; no port stays bound then */
  static async bind(options: NodePortsOptions): Promise<NodePorts> {
    const { config, logger } = options;
    const { bytesMax, connectionBytes } = clientBudgetOf();
    const clientMemory = new ClientMemory(bytesMax, { logger, clock: nodeClock });
    const slots = Math.floor(bytesMax / connectionBytes.plain);
    const connectionLimit = connectionLimitOfProcess(logger, slots);
    clientMemory.track("connections", { holders: connectionLimit.heapBytes });
    const binding = { config, logger, connectionLimit, clientMemory, connectionBytes };
    const peerPorts = await bindPeers(binding);
    const listening = await bindClients(binding).catch((error: unknown) => {
      for (const port of peerPorts) port.close();
      throw error;
    });
    return new NodePorts(options, { peerPorts, listening, connectionLimit, clientMemory });
  }

  private constructor(
    options: NodePortsOptions,
    bound: {
      readonly peerPorts: readonly PeerListener[];
      readonly listening: readonly Listening[];
      readonly connectionLimit: ConnectionLimit;
      readonly clientMemory: ClientMemory;
    },
  ) {
    this.#options = options;
    this.listening = bound.listening;
    this.clientMemory = bound.clientMemory;
    this.certificates = new CertificateWatch({ ...options, clock: nodeClock });
    this.#peerPorts = bound.peerPorts;
    this.#connectionLimit = bound.connectionLimit;
    this.#starting = new StartingHandler(() => options.repair.running?.inbox);
    if (options.config.featureGates.InitialCorruptCheck) this.#servePeers();
  }

  get hasSpareDescriptors(): boolean {
    return this.#connectionLimit.hasPlenty;
  }

  /** The web console's URL on the first TCP port that serves HTTP. */
  get uiUrl(): string | undefined {
    const port = this.listening.find(
      ({ serves, listener }) =>
        serves.endsWith("http") && /^(\[.*\]|[\d.]+):\d+$/.test(listener.address),
    );
    if (port === undefined) return undefined;
    const address = port.listener.address.replace(/^(0\.0\.0\.0|\[::\]):/, "127.0.0.1:");
    return `${port.security.includes("plain") ? "http" : "https"}://${address}/ui/`;
  }

  /**
   * Starts before the member serves, as in etcd. The member may wait minutes for a quorum or a large
   * snapshot, and a liveness probe without a response would get it killed every time. A later call
   * replaces the responses.
   */
  #serveMetrics(node: NodeHealth, metrics: Metrics): void {
    const isFirst = this.#metricsHandler === undefined;
    this.#metricsHandler = createMetricsHttp(this.#healthOptions(node, metrics));
    const http: HttpHandler = (request, response) => this.#metricsHandler?.(request, response);
    for (const { listener, serves } of this.listening) {
      if (isFirst && serves === "metrics") listener.serve({ grpc: undefined, http });
    }
  }

  /** Call it whenever the start begins. */
  serveWhileStarting(metrics: Metrics): void {
    this.#starting.takeBack();
    this.#serveMetrics(this.#healthWhileStarting(metrics), metrics);
  }

  /** @param empty undefined once the member has found its cluster */
  serveWhileEmpty(empty: EmptyMember | undefined): void {
    this.#starting.empty = empty;
    this.#servePeers();
  }

  /** Call it at most once, before `serveOpened`. */
  serveWhileRepairing(metrics: Metrics): void {
    const { repair } = this.#options;
    const node = this.#healthWhileStarting(metrics);
    this.#servePeers();
    const handler = this.#clientHandler(this.#healthOptions(node, metrics), {
      gateway: repair.defer,
      v2: repair.defer,
      ui: repair.defer,
      // The member checks the deferred requests again.
      refusesCommonNames: () => false,
      isAuthEnabled: () => false,
    });
    for (const { listener, serves } of this.listening) {
      if (serves.endsWith("http")) listener.serveEarly(handler);
    }
  }

  serveOpened(served: Pick<Served, "member" | "metrics">, peerHandler: RequestListener): void {
    const { logger } = this.#options;
    this.#starting.handOver(peerHandler);
    this.#servePeers();
    for (const { address } of this.#peerPorts) logger.info("serving peer traffic", { address });
    this.#serveMetrics(this.#healthOf(served), served.metrics);
  }

  serveClients(served: Served): void {
    const { config, logger, repair, phase } = this.#options;
    const { member, metrics, v2, ui } = served;
    const handler = this.#clientHandler(this.#healthOptions(this.#healthOf(served), metrics), {
      gateway: config.grpc.gateway ? member.gateway.handler : undefined,
      v2: v2 && unlessFenced(v2.handler, phase),
      ui: ui?.handler,
      largeRequestsBytesMax: memoryBudgetsOf(sharedMemoryBytes()).large_requests,
      isAuthEnabled: () => member.store.auth.isEnabled,
      refusesCommonNames: () =>
        config.clientTls.clientCertAuth && config.grpc.gateway && member.store.auth.isEnabled,
    });
    if (config.clientTls.certFile !== undefined || config.clientTls.keyFile !== undefined) {
      logger.info("starting with client TLS", tlsFields(config.clientTls));
    }
    phase.enter("serving");
    for (const { listener, serves, security } of this.listening) {
      if (serves === "metrics") continue;
      logger.info("ready to serve client requests");
      listener.serve({
        grpc: serves === "http" ? undefined : member.grpc,
        http: serves === "grpc" ? undefined : handler,
      });
      for (const kind of security) {
        logger.info(SERVING[kind], { traffic: serves, address: listener.address });
      }
    }
    repair.resume(handler);
  }

  /** Ends every connection of the node at once. */
  close(): void {
    this.certificates.stop();
    for (const { listener } of this.listening) listener.close();
    for (const port of this.#peerPorts) port.close();
  }

  #servePeers(): void {
    if (!this.#servesPeers) for (const port of this.#peerPorts) port.serve(this.#starting.handle);
    this.#servesPeers = true;
  }

  #clientHandler(
    health: HealthOptions,
    parts: Pick<
      ClientHttpOptions,
      "gateway" | "v2" | "ui" | "isAuthEnabled" | "refusesCommonNames" | "largeRequestsBytesMax"
    >,
  ): HttpHandler {
    const { http, listen, clustering } = this.#options.config;
    const { corsOrigins, hostWhitelist } = http;
    const urls = [...listen.clientUrls, ...clustering.advertiseClientUrls];
    const ownHosts = [hostname(), ...urls.map(({ host }) => host)];
    return createClientHttp({ ...health, ...parts, corsOrigins, hostWhitelist, ownHosts });
  }

  #healthWhileStarting(metrics: Metrics): NodeHealth {
    return healthWhileStarting(this.#options.phase, () => metrics.text());
  }

  #healthOf({ member, metrics }: Pick<Served, "member" | "metrics">): NodeHealth {
    const { commandLine } = this.#options;
    return healthOf(member, { commandLine, metricsText: () => metrics.text() });
  }

  #healthOptions(node: NodeHealth, metrics: Metrics): HealthOptions {
    const { config, logger } = this.#options;
    const { requestTimeoutMs } = config.raft;
    return { node, requestTimeoutMs, counters: metrics.labelled, logger };
  }
}

/** The v2 API doesn't pass the guard, which refuses all other calls of a fenced member. */
function unlessFenced(handler: HttpHandler, phase: Phase): HttpHandler {
  return (request, response) =>
    phase.fence === undefined
      ? handler(request, response)
      : respondError(response, 503, phase.fence);
}
