import { messageOf } from "@kvorum/base";
import { nodeClock, warnOfMisuse } from "@kvorum/base/node";
import { Client, type ClientOptions } from "@kvorum/client";
import { findReason } from "../../shared/http/health.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { healthOf } from "./member-health.ts";
import type { RunningNode } from "./start-node.ts";

/** An etcd-compatible server inside this process. */
export interface EmbeddedServer {
  /** "host:port" for clients on the network; empty without a client listener. */
  readonly endpoints: readonly string[];
  /**
   * A client of this member that uses no socket. It has no user, so once authentication is on, use
   * `createClient`. `stop` closes it.
   */
  readonly client: Client;
  /** Whether this member is the cluster's Raft leader, as far as it knows. False once it stops. */
  readonly isLeader: boolean;
  /** Another client like `client`, such as one that acts as a user. `stop` closes it. */
  createClient(options?: EmbeddedClientOptions): Client;
  /** Calls `listener` whenever `isLeader` has changed. @returns a function that removes it */
  onLeaderChange(listener: (isLeader: boolean) => void): () => void;
  /**
   * Whether the member serves its clients: no alarm is raised, a linearizable read succeeds, and it
   * is no learner.
   */
  health(): Promise<Health>;
  /**
   * Removes this member from its cluster for good, and stops it. Its data directory is then of no
   * further use.
   * @throws Error if it is the last voter, or if the others would have no quorum. It serves on then.
   */
  leave(): Promise<void>;
  /** Responds to pending requests, makes everything durable and closes; idempotent. */
  stop(): Promise<void>;
}

export type EmbeddedClientOptions = Pick<
  ClientOptions,
  "auth" | "requestTimeoutMs" | "sendBytesMax" | "receiveBytesMax" | "onWarning"
>;

export interface Health {
  readonly isHealthy: boolean;
  /** Why the member is not healthy, such as "RAFT NO LEADER"; otherwise empty. */
  readonly reason: string;
}

/** A stopping member waits this long for its clients' calls. Source: as for the network's. */
const DRAIN_MAX_MS = 5_000;

/** The handle that a host program gets. */
export function embeddedServerOf(
  node: RunningNode,
  logger: Logger,
): EmbeddedServer & AsyncDisposable {
  const { member } = node;
  const clients = new Set<Client>();
  const listeners = new Set<(isLeader: boolean) => void>();
  // A member without a listener has nothing else that keeps the process alive.
  const alive = nodeClock.after(Number.POSITIVE_INFINITY, () => {});
  let stopping: Promise<void> | undefined;
  let leaving: Promise<void> | undefined;
  const isLeader = () => stopping === undefined && member.consensus.node.isLeader;
  let wasLeader = isLeader();
  const noteLeader = (): void => {
    if (isLeader() === wasLeader) return;
    const leads = !wasLeader;
    wasLeader = leads;
    // In a turn of their own, so that a listener's error can't interrupt the Ready loop.
    for (const listener of listeners) {
      nodeClock.soon(() => listeners.has(listener) && listener(leads));
    }
  };
  member.leadership.onChange = noteLeader;
  const closeClients = (): void => {
    for (const client of clients) client.close();
  };
  const createClient = (options: EmbeddedClientOptions = {}): Client => {
    const carrier = member.inProcess.connect(() => clients.delete(client));
    const client = new Client({ ...options, endpoints: ["in-process"], inProcess: carrier });
    clients.add(client);
    if (stopping !== undefined) client.close();
    return client;
  };
  const stop = (): Promise<void> => {
    if (stopping !== undefined) return stopping;
    const timer = nodeClock.after(DRAIN_MAX_MS, closeClients);
    stopping = node.stop().finally(() => {
      for (const each of [timer, alive]) each.clear();
      closeClients();
    });
    noteLeader();
    return stopping;
  };
  const leave = (): Promise<void> => {
    leaving ??= member.joinAndLeave.leave().then(stop, (error: unknown) => {
      leaving = undefined;
      throw error;
    });
    return leaving;
  };
  return {
    endpoints: node.addresses,
    client: createClient(),
    get isLeader() {
      return isLeader();
    },
    createClient,
    onLeaderChange(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    async health() {
      const reason = stopping ? "STOPPED" : await whyUnhealthy(member, logger);
      return { isHealthy: reason === "", reason };
    },
    leave,
    stop,
    [Symbol.asyncDispose]: () => stop().catch(warnOfFailedStop),
  };
}

/** An error of a disposal would wrap the block's own error in a SuppressedError. */
function warnOfFailedStop(error: unknown): void {
  warnOfMisuse(`the member's stop failed: ${messageOf(error)}`);
}

/** Empty if the member is healthy. Unlike `/health`, it reports a learner, which refuses clients. */
async function whyUnhealthy(member: RunningNode["member"], logger: Logger): Promise<string> {
  const node = healthOf(member, { commandLine: [], metricsText: async () => "" });
  if (node.isLearner()) return "LEARNER";
  const { requestTimeoutMs } = member.consensus;
  return findReason({ node, requestTimeoutMs, logger }, new URLSearchParams());
}
