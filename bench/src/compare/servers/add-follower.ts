import { rm } from "node:fs/promises";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { ClientConnection } from "../../wire/connection.ts";
import { RpcClient } from "../../workloads/rpc-client.ts";
import type { Follower } from "../../workloads/workload.ts";
import { processUsage } from "../usage/process-usage.ts";
import { copyStore } from "./copy-store.ts";
import { freePorts, whilePortsAreTaken } from "./free-ports.ts";
import type { Host } from "./host.ts";
import { startServer, urlOf } from "./server-process.ts";

/** For how long a running learner may be refused its promotion, and how often it is asked for. */
const PROMOTED_WITHIN_MS = 60_000;
const PROMOTE_EVERY_MS = 20;

/**
 * Adds a second member to a single-process host, the way a member that lost its data is replaced:
 * it joins as a learner, starts empty, and is promoted. Once it has stopped, the host has no
 * quorum.
 * @throws BenchError
 */
export async function addFollower(host: Host): Promise<Follower> {
  const leader = host.members[0]!;
  const copyMs = await copyStore(leader.dataDir);
  const dataDir = `${leader.dataDir}-follower`;
  const { id, server, startMs } = await whilePortsAreTaken(() => startLearner(host, dataDir));
  const { endpoint, pid } = server;
  const stop = () => server.stop().finally(() => rm(dataDir, { recursive: true }));
  try {
    await untilTaken(() => ask(host, leader.endpoint, (client) => client.promote(id)));
    const key = Buffer.from("k");
    await untilTaken(() => ask(host, endpoint, (client) => client.range({ key })));
  } catch (error) {
    await stop();
    throw error;
  }
  const { cpuSeconds = Number.NaN } = processUsage(pid);
  return { readyMs: nodeClock.nowMs() - startMs, cpuMs: cpuSeconds * 1000, copyMs, endpoint, stop };
}

/** A learner that fails to start is removed again, since a cluster takes only one. */
async function startLearner(host: Host, dataDir: string) {
  const leader = host.members[0]!;
  const { identity, memory, moreArgs = [] } = host.options;
  const [port, peerPort] = await freePorts(2);
  const self = { name: "follower", peerPort: peerPort! };
  const peerUrl = urlOf(self.peerPort, identity);
  const id = await ask(host, leader.endpoint, (client) => client.addLearner(peerUrl));
  const startMs = nodeClock.nowMs();
  try {
    const server = await startServer(host.target, {
      dataDir,
      identity,
      memory,
      port: port!,
      isLearner: true,
      place: { ...self, members: [leader.place, self] },
      moreArgs: [...moreArgs, "--initial-cluster-state", "existing"],
    });
    return { id, server, startMs };
  } catch (error) {
    await ask(host, leader.endpoint, (client) => client.removeMember(id));
    await rm(dataDir, { recursive: true, force: true });
    throw error;
  }
}

async function ask<T>(
  host: Host,
  endpoint: string,
  call: (client: RpcClient) => Promise<T>,
): Promise<T> {
  const tls = host.options.identity?.client;
  const connection = await ClientConnection.connect({ endpoint, tls, nowMs: nodeClock.nowMs });
  return call(new RpcClient(connection)).finally(() => connection.close());
}

async function untilTaken(request: () => Promise<unknown>): Promise<unknown> {
  const untilMs = nodeClock.nowMs() + PROMOTED_WITHIN_MS;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof BenchError) || nodeClock.nowMs() > untilMs) throw error;
    }
    await new Promise<void>((resolve) => nodeClock.after(PROMOTE_EVERY_MS, resolve));
  }
}
