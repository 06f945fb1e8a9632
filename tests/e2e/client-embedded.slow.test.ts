import { Server } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { type EmbedOptions, startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test, vi } from "vitest";

/** The handle of an embedded member, and what is particular to its client. */

const start = (options: EmbedOptions = {}) =>
  startEmbedded({ backend: "memory", listenClientUrl: false, ...options });

test("a sole member without a listener opens no port, and a stop finishes its writes", async () => {
  const listen = vi.spyOn(Server.prototype, "listen");
  onTestFinished(() => listen.mockRestore());
  const options = { backend: "lmdb", dataDir: scratchDirectory("embedded") };
  const first = await start(options);
  const puts = Promise.all(["a", "b"].map((key) => first.client.kv.put(key, "1")));
  const watched = expect(first.client.watch("c").changes().next()).rejects.toThrow("is closed");
  await Promise.all([first.stop(), puts, watched]);
  await expect(first.client.kv.get("a")).rejects.toMatchObject({ code: "CLOSED" });
  expect([first.isLeader, await first.health()]).toEqual([
    false,
    { isHealthy: false, reason: "STOPPED" },
  ]);
  await using second = await start(options);
  expect((await second.client.kv.get("", { prefix: true })).count).toBe(2);
  expect([second.endpoints, listen.mock.calls]).toEqual([[], []]);
  await using _listening = await startEmbedded({ backend: "memory" });
  expect(listen).toHaveBeenCalled();
});

test("options that are missing or contradict each other are named", async () => {
  await expect(startEmbedded()).rejects.toThrow("dataDir is missing");
  const flags = { "listen-client-urls": "http://127.0.0.1:0" };
  await expect(start({ flags })).rejects.toThrow('flags has "listen-client-urls"');
  expect(() => new Client(undefined as never)).toThrow("endpoints must be texts");
  await using server = await startEmbedded({ backend: "memory" });
  await using client = new Client({ endpoints: `${server.endpoints}, ${server.endpoints}` });
  expect([client.endpoints.length, (await client.kv.get("a")).count]).toEqual([2, 0]);
});

test.each([10, 5_000, 100_000])(
  "no caller shares memory with a value of %i bytes",
  async (bytes) => {
    await using server = await start();
    const { kv } = server.client;
    const wipe = ({ buffer }: Buffer) => new Uint8Array(buffer).fill(0);
    const given = Buffer.alloc(bytes, "v");
    const put = kv.put("k", given);
    given.fill(0);
    const startRevision = (await put).header.revision;
    const changes = () => server.client.watch("k", { startRevision }).changes();
    const reads = [
      async () => (await kv.get("k")).kvs[0]!.value,
      async () => (await kv.get("k", { prefix: true })).kvs[0]!.value,
      async () => (await kv.getStream("k").next()).value!.kvs[0]!.value,
      async () => ((await changes().next()).value as { value: Buffer }).value,
    ];
    for (const read of [...reads, reads[0]!]) {
      const value = await read();
      expect(value.equals(Buffer.alloc(bytes, "v"))).toBe(true);
      wipe(value);
    }
  },
);

test("a loop of awaited reads lets timers and sockets run", async () => {
  await using server = await startEmbedded({ backend: "memory" });
  await using remote = new Client({ endpoints: server.endpoints });
  const put = delay(1).then(() => remote.kv.put("k", "v"));
  let reads = 0;
  while ((await server.client.kv.get("k")).count === 0 && reads < 5_000_000) reads++;
  expect(reads).toBeLessThan(5_000_000);
  await put;
});

test("a burst is served, and calls meet the limits, deadlines and metrics of any other", async () => {
  await using server = await startEmbedded({
    backend: "memory",
    flags: { "max-request-bytes": 1_000 },
  });
  const { kv } = server.client;
  await Promise.all(Array.from({ length: 12_000 }, (_, i) => kv.put(`k${i}`, "v")));
  await expect(kv.put("k", Buffer.alloc(2_000))).rejects.toMatchObject({
    refusal: "requestTooLarge",
  });
  await expect(kv.put("k", Buffer.alloc(600_000))).rejects.toThrow(
    "received message larger than max",
  );
  const stop = new AbortController();
  const withdrawn = kv.put("withdrawn", "", { signal: stop.signal });
  stop.abort();
  await expect(withdrawn).rejects.toMatchObject({ code: "CANCELLED" });
  await expect(kv.get("k", { timeoutMs: 0 })).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  expect((await kv.get("", { prefix: true })).kvs).toHaveLength(12_000);
  const small = server.createClient({ receiveBytesMax: 100 });
  await expect(small.kv.get("", { prefix: true })).rejects.toThrow("larger than max");
  const metrics = await (await fetch(`http://${server.endpoints[0]}/metrics`)).text();
  expect(metrics).toMatch(/^grpc_server_handled_total\{grpc_code="OK",grpc_method="Put".* 12000$/m);
});

test("many past events and a snapshot reach a reader that takes its time", async () => {
  await using server = await start();
  const { client } = server;
  for (let i = 0; i < 40; i++) await client.kv.put("k", Buffer.alloc(600_000, i));
  const seen = [];
  for await (const change of client.watch("k", { startRevision: 1 }).changes()) {
    if (seen.push(change.kind === "put" && change.value.at(-1)) === 40) break;
  }
  expect(seen).toEqual(Array.from({ length: 40 }, (_, i) => i));
  let bytes = 0;
  for await (const { blob } of client.maintenance.snapshot()) {
    bytes += blob.length;
    await new Promise(setImmediate);
  }
  expect(bytes).toBeGreaterThan(40 * 600_000);
});

test("the handle follows the leadership and the health of a cluster without client ports", async () => {
  const urls = await Promise.all([0, 1].map(async () => `http://127.0.0.1:${await reservePort()}`));
  const cluster = urls.map((url, i) => `m${i}=${url}`).join(",");
  const timing = { "heartbeat-interval": 50, "election-timeout": 500 };
  const servers = await Promise.all(
    urls.map((url, i) =>
      start({
        flags: { name: `m${i}`, "listen-peer-urls": url, "initial-cluster": cluster, ...timing },
      }),
    ),
  );
  onTestFinished(async () => void (await Promise.all(servers.map(({ stop }) => stop()))));
  await expect.poll(() => servers.filter(({ isLeader }) => isLeader)).toHaveLength(1);
  const leader = servers.find(({ isLeader }) => isLeader)!;
  const follower = servers.find((server) => server !== leader)!;
  const changes: string[] = [];
  leader.onLeaderChange((isLeader) => changes.push(`old ${isLeader}`));
  leader.onLeaderChange(() => changes.push("removed"))();
  follower.onLeaderChange((isLeader) => changes.push(`new ${isLeader}`));
  expect(await follower.health()).toEqual({ isHealthy: true, reason: "" });
  const { memberId } = (await follower.client.kv.put("k", "v")).header;
  await leader.client.maintenance.moveLeader(memberId);
  await expect.poll(() => changes.slice(0, 2).sort()).toEqual(["new true", "old false"]);
  await leader.stop();
  await expect.poll(() => follower.isLeader).toBe(false);
  expect(await follower.health()).toEqual({ isHealthy: false, reason: "RAFT NO LEADER" });
});

test("under fake timers a lease of a minute expires without a wait", async () => {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
  });
  onTestFinished(() => void vi.useRealTimers());
  await using server = await start();
  const { client } = server;
  const { header } = await client.kv.put("k", "", { lease: (await client.lease.grant(60)).ID });
  const change = client
    .watch("k", { startRevision: header.revision + 1 })
    .changes()
    .next();
  await vi.advanceTimersByTimeAsync(58_000);
  expect((await client.kv.get("k")).count).toBe(1);
  await vi.advanceTimersByTimeAsync(3_000);
  expect((await change).value?.kind).toBe("delete");
});
