import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";

/** A firewall forgets the client's idle connections, and lets new ones pass. */

let server: Awaited<ReturnType<typeof startEmbedded>>;
beforeAll(async () => {
  server = await startEmbedded({ backend: "memory" });
});
afterAll(() => server.stop());

interface Firewall {
  readonly endpoints: number;
  /** What it does with the bytes of a connection that it has forgotten. */
  readonly action: "drops" | "resets";
}

/** A client that is connected to each of its endpoints, which are all the same member. */
async function behind({ endpoints: count, action }: Firewall) {
  const flows: (readonly [Socket, Socket])[] = [];
  const endpoints = [];
  for (let i = 0; i < count; i++) {
    const relay = createServer((near) => {
      const far = connect(Number(server.endpoints[0]!.split(":")[1]), "127.0.0.1");
      for (const socket of [near, far]) socket.setNoDelay().on("error", () => near.destroy());
      near.on("close", () => far.destroy());
      near.pipe(far).pipe(near);
      flows.push([near, far]);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void relay.close());
    endpoints.push(`127.0.0.1:${(relay.address() as AddressInfo).port}`);
  }
  // The time for retries is over before a connection is given up, and no ping ever helps.
  const client = new Client({ endpoints, dialTimeoutMs: 300, keepaliveTimeMs: 1e9 });
  onTestFinished(() => client.close());
  for (const endpoint of endpoints) await client.maintenance.status({ endpoint });
  const forget = () => {
    for (const [near, far] of flows.splice(0)) {
      far.unpipe();
      near.unpipe().resume();
      if (action === "resets") near.once("data", () => near.resetAndDestroy());
    }
    const now = performance.now.bind(performance);
    const later = vi.spyOn(performance, "now").mockImplementation(() => now() + 1_000);
    onTestFinished(() => later.mockRestore());
  };
  return { client, forget };
}

describe.each<Firewall>([
  { endpoints: 1, action: "drops" },
  { endpoints: 3, action: "drops" },
  { endpoints: 1, action: "resets" },
])("with $endpoints endpoints, if it $action", (firewall) => {
  test.for<[string, (client: Client) => Promise<unknown>]>([
    ["a read", ({ kv }) => kv.get("k")],
    ["a stream of a range", ({ kv }) => kv.getStream("k").next()],
    ["a watch", (client) => client.watch("k", { startRevision: 1 }).changes().next()],
    ["a renewal", async ({ lease }) => lease.keepAliveOnce((await grant()).ID)],
    ["a lock", async (client) => (await client.tryLock("lock"))!.unlock()],
  ])("%s succeeds", async ([, call]) => {
    await server.client.kv.put("k", "v");
    const { client, forget } = await behind(firewall);
    forget();
    await expect(call(client).then(() => "done")).resolves.toBe("done");
  });

  test("a write is applied once", async () => {
    const { client, forget } = await behind(firewall);
    const before = await server.client.kv.put("k", "old");
    forget();
    expect((await client.kv.put("k", "new")).header.revision).toBe(before.header.revision + 1);
  });
});

const grant = () => server.client.lease.grant(600);

test("renewals at a single endpoint move to a new connection", async () => {
  const { client, forget } = await behind({ endpoints: 1, action: "drops" });
  const [{ ID: kept }, { ID: added }] = [await grant(), await grant()];
  await using keeping = client.lease.keepAlive(kept);
  await keeping[Symbol.asyncIterator]().next();
  forget();
  expect((await client.lease.keepAliveOnce(added)).TTL).toBe(600);
});
