import { once } from "node:events";
import { readFileSync } from "node:fs";
import {
  createServer as createHttp2Server,
  createSecureServer,
  type ServerHttp2Stream,
} from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { openTarget } from "@kvorum/backup";
import { messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { reservePort, runProgram, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { readMetrics } from "@kvorum/client/relay";
import { MessageType } from "@kvorum/raft";
import { startEmbedded } from "@kvorum/server";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { PeerClient } from "../../packages/server/src/replication/peer/peer-client.ts";
import { messageOf as raftMessage } from "../../packages/server/src/replication/peer/testing/messages.ts";
import { TestCluster } from "../../packages/server/src/replication/peer/testing/test-cluster.ts";
import { openEtcdKv } from "../../packages/server/src/shared/discovery/discovery-kv.ts";
import { testAuthority, tlsFile } from "../../packages/server/src/shared/tls/testing/test-tls.ts";

/**
 * Every outgoing connection, behind a relay that accepts and says nothing, as a load balancer does
 * without a backend. The caller must fail, and close its socket. The deadlines are the real ones,
 * so all cases wait at the same time; those that are missing take minutes, and fail the test.
 */

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
const PATIENCE_MS = 100_000;
const HOUR_MS = 3_600_000;

const cluster = new TestCluster();
const cleanups: (() => unknown)[] = [() => cluster.stop()];

/** @returns the server's address, and the sockets that it has accepted */
async function listen(server: Server) {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => socket.destroy())));
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanups.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, sockets };
}

async function until<Found>(find: () => Found): Promise<NonNullable<Found>> {
  return (await vi.waitUntil(find, { timeout: PATIENCE_MS, interval: 200 })) as NonNullable<Found>;
}

const failureOf = (call: Promise<unknown>) => call.then(() => "it succeeded", messageOf);

async function memberBehind(url: string) {
  const member = await cluster.start({ id: 1n });
  member.transport.addPeer(2n, [url]);
  const logged = async (message: string) =>
    messageOf(
      (await until(() => member.log.find((line) => line.message === message))).fields?.error,
    );
  return { ...member, logged };
}

function clientOf(url: string): Client {
  const tls = url.startsWith("https") ? { tls: { ca: testAuthority() } } : {};
  const client = new Client({ endpoints: [url], ...tls, onWarning: () => {} });
  cleanups.push(() => client.close());
  return client;
}

const peerClient = new PeerClient({ clock: nodeClock, electionTimeoutMs: 10_000 });
/** Without TLS there is no handshake, so only the call's own limit can end it. */
const peerCall = (url: string) => ({ url, timeoutMs: url.startsWith("https") ? HOUR_MS : 5_000 });

/** Each resolves with the caller's error, or with what it did instead of reporting one. */
const CALLERS: Record<string, (url: string) => Promise<string>> = {
  async stream(url) {
    const { transport } = await memberBehind(url);
    await until(() => relays.get(url)!.length > 4);
    return transport.connectedSinceMs(2n) === undefined ? "redialed" : "connected";
  },
  async pipeline(url) {
    const { transport, host } = await memberBehind(url);
    transport.send([raftMessage({ type: MessageType.Heartbeat, to: 2n, from: 1n, term: 1 })]);
    return until(() => (host.unreachable.includes(2n) ? "unreachable" : undefined));
  },
  async snapshot(url) {
    const { transport, logged } = await memberBehind(url);
    const chunks = (async function* () {
      yield Buffer.from("small");
    })();
    const message = raftMessage({ type: MessageType.Snap, to: 2n, from: 1n, term: 1 });
    transport.sendSnapshot(message, { form: "database", totalBytes: 5, chunks, close() {} });
    return logged("failed to send database snapshot");
  },
  async probe(url) {
    const { log } = await memberBehind(url);
    return String(await until(() => log.find((line) => line.fields?.error)?.fields?.error));
  },
  lease: (url) => failureOf(peerClient.leaseKeepAlive(peerCall(url), 1n)),
  hash: (url) => failureOf(peerClient.hashKv(peerCall(url), { clusterId: 1n, revision: 0 })),
  version: (url) => failureOf(peerClient.getVersion(peerCall(url))),
  async discovery(url) {
    const kv = await openEtcdKv({ endpoints: [url], requestTimeoutMs: 5_000 });
    return failureOf(kv.get("key").finally(() => kv.close()));
  },
  client: (url) => failureOf(clientOf(url).kv.get("key")),
  metrics: (url) =>
    failureOf(readMetrics(url, { tls: undefined, timeoutMs: 5_000, clock: nodeClock })),
  // This verb has no --command-timeout.
  kvorumctl: (url) =>
    failureOf(
      runProgram(KVORUMCTL, [
        `--endpoints=${url}`,
        "snapshot",
        "save",
        join(scratchDirectory("relay"), "db"),
      ]),
    ),
};

async function s3(endpoint: string): Promise<string> {
  const target = await openTarget("s3://bucket", { endpoint, region: "r", usesPathStyle: true });
  cleanups.push(() => target.close());
  return failureOf(target.read("object"));
}

/** A member that exports spans, and a way to make one. */
async function tracedMember(address: string) {
  const log: string[] = [];
  const server = await startEmbedded({
    backend: "memory",
    onLogLine: (line) => log.push(line),
    flags: {
      "enable-distributed-tracing": true,
      "distributed-tracing-address": address,
      "distributed-tracing-sampling-rate": 1_000_000,
    },
  });
  cleanups.push(() => server.stop());
  const client = clientOf(server.endpoints[0]!);
  return { log, makeSpan: () => client.kv.get("key") };
}

async function tracing(url: string): Promise<string> {
  const { log, makeSpan } = await tracedMember(new URL(url).host);
  await makeSpan();
  return until(() => log.find((line) => line.includes("failed to export spans")));
}

/** The collector shakes hands, and then never responds. */
async function deadCollector(): Promise<string> {
  const { address, sockets } = await listen(createHttp2Server());
  const { makeSpan } = await tracedMember(address);
  await until(async () => (await makeSpan()) && sockets.length > 1);
  return "redialed";
}

const relays = new Map<string, Socket[]>();

async function behindRelay(scheme: string, call: (url: string) => Promise<string>) {
  const { address, sockets } = await listen(createServer((socket) => socket.resume()));
  const url = `${scheme}://${address}`;
  relays.set(url, sockets);
  const error = await call(url);
  await until(() => sockets.length > 0);
  const accepted = [...sockets];
  await until(() => accepted.every((socket) => socket.destroyed));
  return error;
}

/** A server that shakes hands, and then takes longer for its response than any handshake may. */
async function slowCall(scheme: string): Promise<string> {
  const [cert, key] = ["server.pem", "server.key"].map((name) => readFileSync(tlsFile(name)));
  const server = scheme === "http" ? createHttp2Server() : createSecureServer({ cert, key });
  server.on("stream", (stream: ServerHttp2Stream) => {
    const headers = {
      "content-type": "application/grpc",
      "grpc-status": 5,
      "grpc-message": "late",
    };
    const timer = setTimeout(() => stream.respond(headers, { endStream: true }), 25_000);
    stream.on("close", () => clearTimeout(timer));
  });
  const { address, sockets } = await listen(server);
  const error = await failureOf(clientOf(`${scheme}://${address}`).kv.get("key"));
  return `${error} on ${sockets.length} connection`;
}

const GAVE_UP = /timeout|deadline|no answer within|no endpoint answers|redialed|unreachable/i;
const CASES = ["http", "https"].flatMap((scheme) =>
  Object.entries({ ...CALLERS, ...(scheme === "http" ? { tracing } : { s3 }) }).map(
    ([name, call]) => ({ name: `${name} over ${scheme}`, run: () => behindRelay(scheme, call) }),
  ),
);
const DEAD = { name: "dead collector", run: deadCollector };
const SLOW = ["http", "https"].map((name) => ({ name, run: () => slowCall(name) }));
const outcomes = new Map<string, Promise<string>>();

beforeAll(async () => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "key");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "secret");
  vi.stubEnv("AWS_PROFILE", undefined);
  vi.stubEnv("AWS_MAX_ATTEMPTS", "1");
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
  // Loading these blocks the event loop, and a short deadline could pass before its dial.
  await tracedMember(`127.0.0.1:${await reservePort()}`);
  await import("../../packages/backup/src/target/s3-target.ts");
  for (const { name, run } of [...CASES, ...SLOW, DEAD]) {
    outcomes.set(
      name,
      run().catch(() => "it still waits, or its socket is still open"),
    );
  }
}, PATIENCE_MS);

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
  vi.unstubAllEnvs();
});

describe("behind a silent relay", { timeout: PATIENCE_MS + 10_000 }, () => {
  test.each(CASES)("$name gives up, and closes its socket", async ({ name }) => {
    // The limit of a whole S3 call would end it too, but only after a minute and without a retry.
    const expected = name.startsWith("s3") ? "TLS handshake timeout" : GAVE_UP;
    expect(await outcomes.get(name)).toMatch(expected);
  });

  test("tracing replaces a connection that has gone silent", async () => {
    expect(await outcomes.get(DEAD.name)).toBe("redialed");
  });

  test.each(SLOW)("a slow call over $name keeps its connection", async ({ name }) => {
    expect(await outcomes.get(name)).toBe("late on 1 connection");
  });
});
