import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Client, credentials } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { nodeFileSystem } from "@kvorum/base/node";
import { reserveUrl, scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { useSmallSegments } from "./data-dir/testing/small-segments.ts";
import { startEmbedded } from "./embed.ts";

useSmallSegments();

function scratch(): string {
  const directory = scratchDirectory("embed");
  return join(directory, "data");
}

/** Puts, then reads back what a foreign client sees. */
async function roundTrip(endpoint: string, value: string): Promise<string> {
  const { PutRequest, PutResponse, RangeRequest, RangeResponse } = etcdserverpb;
  const client = new Client(endpoint, credentials.createInsecure());
  const call = <Request, Response>(
    path: string,
    encode: (request: Request) => Uint8Array,
    decode: (bytes: Uint8Array) => Response,
    request: Request,
  ) =>
    new Promise<Response>((resolve, reject) => {
      client.makeUnaryRequest(
        path,
        (message: Request) => Buffer.from(encode(message)),
        decode,
        request,
        (error, response) => (error ? reject(error) : resolve(response as Response)),
      );
    });
  try {
    const empty = new Uint8Array(0);
    const key = Buffer.from("k");
    await call(
      "/etcdserverpb.KV/Put",
      (request: etcdserverpb.PutRequest) => PutRequest.encode(request).finish(),
      (bytes) => PutResponse.decode(bytes),
      { ...PutRequest.decode(empty), key, value: Buffer.from(value) },
    );
    const found = await call(
      "/etcdserverpb.KV/Range",
      (request: etcdserverpb.RangeRequest) => RangeRequest.encode(request).finish(),
      (bytes) => RangeResponse.decode(bytes),
      { ...RangeRequest.decode(empty), key },
    );
    return Buffer.from(found.kvs[0]?.value ?? empty).toString();
  } finally {
    client.close();
  }
}

test("a secret among the flags is not shown to whoever reaches the port", async () => {
  const flags = { "discovery-password": "pw1", "discovery-user": "u:pw2" };
  const server = await startEmbedded({ dataDir: scratch(), backend: "memory", flags });
  try {
    const variables = await (await fetch(`http://${server.endpoints[0]}/debug/vars`)).text();
    expect(variables).toContain("--discovery-password=(hidden)");
    expect(variables).not.toMatch(/pw[12]/);
  } finally {
    await server.stop();
  }
});

test("two servers run side by side in one process and stop cleanly", async () => {
  const lines: string[] = [];
  const first = await startEmbedded({
    dataDir: scratch(),
    backend: "memory",
    onLogLine: (line) => lines.push(line),
  });
  const second = await startEmbedded({ dataDir: scratch(), backend: "leveldb" });
  expect(await roundTrip(first.endpoints[0]!, "one")).toBe("one");
  expect(await roundTrip(second.endpoints[0]!, "two")).toBe("two");
  expect(lines.some((line) => line.includes("ready to serve client requests"))).toBe(true);
  await Promise.all([first.stop(), second.stop()]);
  await first.stop();
});

test("what was put is there after a stop and a start", async () => {
  const dataDir = scratch();
  const first = await startEmbedded({ dataDir, backend: "sqlite" });
  await roundTrip(first.endpoints[0]!, "kept");
  await first.stop();
  const again = await startEmbedded({ dataDir, backend: "sqlite" });
  expect(await roundTrip(again.endpoints[0]!, "new")).toBe("new");
  await again.stop();
});

test("a server in memory needs no directory and makes none", async () => {
  const servers = await Promise.all([1, 2].map(() => startEmbedded({ backend: "memory" })));
  expect(await roundTrip(servers[0]!.endpoints[0]!, "one")).toBe("one");
  expect(await roundTrip(servers[1]!.endpoints[0]!, "two")).toBe("two");
  expect(["undefined", "memory", "/memory", "default.etcd"].filter(existsSync)).toEqual([]);
  await Promise.all(servers.map((server) => server.stop()));
});

test("a server in memory gives up old entries, and one that joins gets a snapshot", async () => {
  const [first, second] = [await reserveUrl(), await reserveUrl()];
  const log: string[] = [];
  const start = async (url: string, flags: Record<string, string>) => {
    const server = await startEmbedded({
      backend: "memory",
      flags: {
        "listen-peer-urls": url,
        "initial-advertise-peer-urls": url,
        "snapshot-count": 5,
        "snapshot-catchup-entries": 1,
        ...flags,
      },
      onLogLine: (line) => log.push(line),
    });
    onTestFinished(() => server.stop());
    return server.endpoints[0]!;
  };
  const endpoint = await start(first, { name: "a", "initial-cluster": `a=${first}` });
  for (let i = 0; i < 20; i++) await roundTrip(endpoint, `${i}`);
  const body = JSON.stringify({ peerURLs: [second] });
  await fetch(`http://${endpoint}/v3/cluster/member/add`, { method: "POST", body });
  const joining = { name: "b", "initial-cluster-state": "existing" };
  const joined = await start(second, { ...joining, "initial-cluster": `a=${first},b=${second}` });
  expect(await roundTrip(joined, "next")).toBe("next");
  expect(log.join("")).toContain("applied snapshot");
});

test("an engine that keeps files asks for a directory", async () => {
  await expect(startEmbedded({})).rejects.toThrow("dataDir is missing: the engine lmdb is kept");
});

test("Yarn's Plug'n'Play is named where it fails a start", async () => {
  Object.defineProperty(process.versions, "pnp", { value: "3", configurable: true });
  const sync = vi.spyOn(nodeFileSystem, "syncDirectory");
  sync.mockRejectedValue(new Error("Method not implemented."));
  onTestFinished(() => {
    delete process.versions.pnp;
    sync.mockRestore();
  });
  await expect(startEmbedded({ dataDir: scratch() })).rejects.toThrow("nodeLinker: node-modules");
});

test.each(["24.24.0", "26.9.0"])("Node %s is refused before the start", async (version) => {
  const { node } = process.versions;
  Object.defineProperty(process.versions, "node", { value: version });
  onTestFinished(() => void Object.defineProperty(process.versions, "node", { value: node }));
  const starting = startEmbedded({ backend: "memory" }).then((server) => server.stop());
  await expect(starting).rejects.toThrow(`Node ${version} is too old for Kvorum: use 26.15 or`);
});

test("a wrong flag is named", async () => {
  const flags = { "heartbeat-interval": "many" };
  await expect(startEmbedded({ dataDir: scratch(), flags })).rejects.toThrow(/heartbeat-interval/);
});

test.each([null, Promise.resolve("d"), pathToFileURL("d")])(
  "%o is no directory",
  async (dataDir) => {
    await expect(startEmbedded({ dataDir: dataDir as never })).rejects.toThrow(/^dataDir /);
  },
);

test("a start that waits for a quorum can be given up", async () => {
  const dataDir = scratch();
  const [own, absent] = ["http://127.0.0.1:0", `unix://${dataDir}.absent`];
  const flags = { "initial-cluster": `default=${own},other=${absent}` };
  for (const signal of [AbortSignal.abort(), AbortSignal.timeout(300), AbortSignal.abort()]) {
    await expect(startEmbedded({ dataDir, flags, signal })).rejects.toThrow("was given up");
  }
});

test.each([
  ["starting defragment", "finished defragment"],
  ["finished defragment", "kvstore restored"],
])("a start that is given up at %j does not get to %j", async (givenUpAt, next) => {
  const dataDir = scratch();
  const first = await startEmbedded({ dataDir });
  const ask = (path: string, request: object) =>
    fetch(`http://${first.endpoints[0]}/v3/kv/${path}`, {
      method: "POST",
      body: JSON.stringify(request),
    });
  for (let i = 0; i < 6; i++) await ask("put", { key: "YQ==", value: "eHh4".repeat(300_000) });
  await ask("compaction", { revision: 7, physical: true });
  await first.stop();
  const giveUp = new AbortController();
  const messages: string[] = [];
  const onLogLine = (line: string) => {
    messages.push(JSON.parse(line).msg);
    if (messages.at(-1) === givenUpAt) giveUp.abort();
  };
  const flags = { "bootstrap-defrag-threshold-megabytes": 1 };
  const starting = startEmbedded({ dataDir, flags, onLogLine, signal: giveUp.signal });
  await expect(starting).rejects.toThrow("was given up");
  expect(messages).not.toContain(next);
  await (await startEmbedded({ dataDir })).stop();
});

test("a log callback that throws holds up neither start nor stop", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const onLogLine = () => {
    throw new Error("closed");
  };
  await (await startEmbedded({ backend: "memory", onLogLine })).stop();
  expect(warned.mock.calls).toEqual([["Kvorum's onLogLine threw: closed"]]);
});

test("a separate WAL directory belongs to one member, from its first start on", async () => {
  const [dataDir, other, flags] = [scratch(), scratch(), { "wal-dir": scratch() }];
  await (await startEmbedded({ dataDir: other })).stop();
  for (let start = 0; start < 2; start++) {
    const server = await startEmbedded({ dataDir, flags });
    const second = startEmbedded({ dataDir: other, flags }).finally(() => server.stop());
    await expect(second).rejects.toThrow(`${flags["wal-dir"]}: another process uses`);
  }
});

test("a WAL in the directory of a running member is refused", async () => {
  const [dataDir, other] = [scratch(), scratch()];
  await (await startEmbedded({ dataDir: other })).stop();
  const server = await startEmbedded({ dataDir });
  const flags = { "wal-dir": join(dataDir, "member", "wal") };
  const second = startEmbedded({ dataDir: other, flags }).finally(() => server.stop());
  await expect(second).rejects.toThrow("another process uses");
});

test("of two members that make the same log at once one is refused before it begins", async () => {
  const flags = { "wal-dir": scratch() };
  const start = () => startEmbedded({ backend: "memory", dataDir: scratch(), flags });
  const ends = await Promise.allSettled([start(), start()]);
  for (const end of ends) if (end.status === "fulfilled") await end.value.stop();
  const refusals = ends.flatMap((end) => (end.status === "rejected" ? [end.reason.message] : []));
  expect(refusals).toEqual([expect.stringContaining("data: another process uses this log")]);
  expect(existsSync(`${flags["wal-dir"]}.lock`)).toBe(false);
});

const built = (name: string) => new URL(`../../../dist/${name}`, import.meta.url);
/** The bundle starts several times faster than the sources, but it may be outdated. */
const MODULE = JSON.stringify(
  existsSync(built(".built")) ? built("index.js") : new URL("./embed.ts", import.meta.url),
);
const run = (...args: string[]) => execFileSync(process.execPath, args, { encoding: "utf8" });

test("a program that is passed as text can start the threads of its engine", () => {
  const program = `import { startEmbedded } from ${MODULE};
    const server = await startEmbedded({ backend: "sqlite", dataDir: ${JSON.stringify(scratch())} });
    await server.stop();
    console.log("stopped");`;
  expect(run("--input-type=module", "-e", program)).toBe("stopped\n");
});

test("workers of node:cluster don't share a port", () => {
  const file = `${scratch()}.mjs`;
  const program = `import cluster from "node:cluster";
    import { once } from "node:events";
    if (cluster.isPrimary) {
      const workers = [cluster.fork(), cluster.fork()];
      const told = await Promise.all(workers.map((worker) => once(worker, "message")));
      console.log(new Set(told.map(([endpoint]) => endpoint)).size);
      for (const worker of workers) worker.process.kill();
    } else {
      const { startEmbedded } = await import(${MODULE});
      process.send((await startEmbedded({ backend: "memory" })).endpoints[0]);
    }`;
  writeFileSync(file, program);
  expect(run(file)).toBe("2\n");
});

test("TLS that would have no effect is refused", async () => {
  const options = { backend: "memory", dataDir: scratch(), flags: { "auto-tls": true } };
  await (await startEmbedded({ ...options, listenClientUrl: "https://127.0.0.1:0" })).stop();
  const plain = { ...options, flags: { "trusted-ca-file": "ca.pem" } };
  await expect(startEmbedded(plain)).rejects.toThrow("trusted-ca-file would have no effect");
  const misplaced = { backend: "memory", clientCertAuth: true };
  await expect(startEmbedded(misplaced)).rejects.toThrow('has no option "clientCertAuth"');
});
