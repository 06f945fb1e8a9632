import { Client } from "@kvorum/client";
import { type EmbeddedClientOptions, startEmbedded } from "@kvorum/server";
import { test } from "vitest";
import { findEtcd, type ServerProcess, startEtcd, startKvorum } from "./processes.ts";
import { testUnless } from "./skip.ts";

/** A server for the client's tests. */
export interface ClientTarget {
  open(options?: EmbeddedClientOptions): Client;
  stop(): Promise<unknown>;
}

interface Target {
  readonly target: string;
  readonly it: ReturnType<typeof testUnless>;
  start(): Promise<ClientTarget | undefined>;
}

const etcd = findEtcd();

function overNetwork(node: ServerProcess): ClientTarget {
  return {
    open: (options) => new Client({ endpoints: [node.endpoint], ...options }),
    stop: () => node.stop(),
  };
}

/** Kvorum, over each of the client's two channels. */
export const CHANNELS = [
  {
    target: "kvorum",
    it: test,
    start: async () => overNetwork(await startKvorum("memory", { args: ["--bcrypt-cost=4"] })),
  },
  {
    target: "an embedded member",
    it: test,
    async start(): Promise<ClientTarget> {
      const flags = { "bcrypt-cost": 4 };
      const server = await startEmbedded({ backend: "memory", listenClientUrl: false, flags });
      return { open: server.createClient, stop: server.stop };
    },
  },
];

/** Both channels, and a real etcd. Without an etcd, its `start` starts nothing and its tests skip. */
export const TARGETS: readonly Target[] = [
  ...CHANNELS,
  {
    target: "etcd",
    it: testUnless(etcd === undefined ? "no etcd on PATH or in KVORUM_TEST_ETCD" : undefined),
    start: async () => (etcd === undefined ? undefined : overNetwork(await startEtcd(etcd))),
  },
];
