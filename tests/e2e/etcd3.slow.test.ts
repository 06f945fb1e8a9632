import { Etcd3, type Watcher } from "etcd3";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.ts";
import { takenInTurn } from "../support/turns.ts";

/** A second foreign client, the npm package etcd3, against a node on each engine. */

const ENGINES = takenInTurn(["lmdb", "leveldb", "sqlite", "memory"]);

describe.each(ENGINES)("etcd3 on %s", (engine) => {
  let node: ServerProcess;
  let client: Etcd3;

  beforeAll(async () => {
    node = await startKvorum(engine);
    client = new Etcd3({ hosts: node.endpoint });
  });
  afterAll(async () => {
    client.close();
    await node.stop();
  });

  test("puts, gets and deletes", async () => {
    await client.put("a").value("1");
    expect(await client.get("a").string()).toBe("1");
    expect(await client.get("a").number()).toBe(1);
    expect(await client.get("none")).toBe(null);
    expect(await client.get("a").exists()).toBe(true);
    const before = await client
      .put("a")
      .value(Buffer.from([0, 255]))
      .getPrevious();
    expect(before?.value.toString()).toBe("1");
    expect(await client.get("a").buffer()).toEqual(Buffer.from([0, 255]));
    await client.put("a").touch();
    expect((await client.get("a").exec()).kvs[0]).toMatchObject({ version: "3" });
    expect((await client.delete().key("a").exec()).deleted).toBe("1");
    expect(await client.get("a")).toBe(null);
  });

  test("lists prefixes and ranges, sorted, limited and at old revisions", async () => {
    for (const [key, value] of Object.entries({ x1: "c", x2: "a", x3: "b", y: "d" })) {
      await client.put(key).value(value);
    }
    const revision = Number((await client.get("x1").exec()).header.revision);
    await client.delete().prefix("x2");
    const all = client.getAll();
    expect(await all.prefix("x").strings()).toEqual({ x1: "c", x3: "b" });
    expect(await client.getAll().prefix("x").revision(revision).keys()).toEqual(["x1", "x2", "x3"]);
    const sorted = client.getAll().prefix("x").revision(revision);
    expect(await sorted.sort("Value", "Ascend").keys()).toEqual(["x2", "x3", "x1"]);
    expect(await client.getAll().prefix("x").sort("Key", "Descend").limit(1).keys()).toEqual([
      "x3",
    ]);
    expect(await client.getAll().inRange({ start: "x3", end: "y" }).keys()).toEqual(["x3"]);
    expect(await client.getAll().prefix("x").count()).toBe(2);
    const changed = client.getAll().prefix("x").minModRevision(revision);
    expect(await changed.keys()).toEqual([]);
    await client.delete().prefix("x");
    await client.delete().key("y");
  });

  test("transactions compare and choose", async () => {
    await client.put("t").value("1");
    const attempt = () =>
      client
        .if("t", "Value", "==", "1")
        .and("t", "Version", ">", 0)
        .then(client.put("t").value("2"), client.get("t"))
        .else(client.get("t"))
        .commit();
    const first = await attempt();
    expect(first.succeeded).toBe(true);
    expect(first.responses[1]?.response_range?.kvs[0]?.value.toString()).toBe("2");
    const second = await attempt();
    expect(second.succeeded).toBe(false);
    expect(second.responses[0]?.response_range?.kvs[0]?.value.toString()).toBe("2");
  });

  test("software transactional memory retries until nobody interfered", async () => {
    await client.put("counter").value(0);
    const increment = () =>
      client.stm({ retries: 100 }).transact(async (tx) => {
        const value = await tx.get("counter").number();
        await tx.put("counter").value(Number(value) + 1);
      });
    await Promise.all(Array.from({ length: 8 }, increment));
    expect(await client.get("counter").number()).toBe(8);
  });

  test("namespaces see their keys only", async () => {
    const inner = client.namespace("ns/");
    await inner.put("k").value("v");
    expect(await client.get("ns/k").string()).toBe("v");
    expect(await inner.getAll().keys()).toEqual(["k"]);
    await inner.delete().all();
    expect(await client.get("ns/k")).toBe(null);
  });

  test("leases live while they are kept alive and take their keys along", async () => {
    const lease = client.lease(60);
    await lease.put("leased").value("x");
    expect(Number((await lease.keepaliveOnce()).TTL)).toBe(60);
    expect(await client.get("leased").string()).toBe("x");
    await lease.revoke();
    expect(await client.get("leased")).toBe(null);

    const watcher = await client.watch().key("expiring").create();
    const expired = new Promise<void>((resolve) => watcher.once("delete", () => resolve()));
    // The lease must outlast the time between its grant and the put.
    const short = client.lease(10, { autoKeepAlive: false });
    await short.put("expiring").value("x");
    await expired;
    expect(await client.get("expiring")).toBe(null);
    await watcher.cancel();
  });

  test("a lock has one owner at a time", async () => {
    let owners = 0;
    let runs = 0;
    const work = () =>
      client.lock("resource").do(async () => {
        owners++;
        runs++;
        expect(owners).toBe(1);
        await client.put("guarded").value(runs);
        owners--;
      });
    const contend = async () => {
      for (let attempt = 0; ; attempt++) {
        try {
          return await work();
        } catch (error) {
          // The package doesn't wait for a lock that is taken: it says so.
          if (!/Failed to acquire a lock/.test(String(error)) || attempt > 6_000) throw error;
          await new Promise((resolve) => setTimeout(resolve, 10));
        }
      }
    };
    await Promise.all([contend(), contend(), contend()]);
    expect(runs).toBe(3);
  });
});

describe.each(ENGINES)("an etcd3 watcher on %s", (engine) => {
  test("goes on over a restart of the node and misses nothing", async () => {
    const node = await startKvorum(engine);
    const client = new Etcd3({ hosts: node.endpoint });
    let restarted: ServerProcess | undefined;
    try {
      const watcher = await client.watch().prefix("w/").create();
      const events = collect(watcher);
      await client.put("w/1").value("a");
      await events.until(1);
      // Not gracefully, which waits some seconds for the watch to end.
      await node.stop("SIGKILL");
      const port = Number(node.endpoint.split(":")[1]);
      restarted = await startKvorum(engine, { dataDir: node.dataDir, port });
      const second = new Etcd3({ hosts: node.endpoint });
      await second.put("w/2").value("b");
      await second.delete().key("w/1");
      await events.until(3);
      expect(events.seen).toEqual(["put w/1 a", "put w/2 b", "delete w/1 "]);
      await watcher.cancel();
      second.close();
    } finally {
      client.close();
      await restarted?.stop();
      await node.stop("SIGKILL");
    }
  });
});

/** What a watcher tells, as text, and a promise for when there is enough of it. */
function collect(watcher: Watcher) {
  const seen: string[] = [];
  let onEvent = () => {};
  const note = (kind: string) => (item: { readonly key: Buffer; readonly value: Buffer }) => {
    seen.push(`${kind} ${item.key} ${item.value}`);
    onEvent();
  };
  watcher.on("put", note("put"));
  watcher.on("delete", note("delete"));
  const until = (count: number) =>
    new Promise<void>((resolve) => {
      onEvent = () => {
        if (seen.length >= count) resolve();
      };
      onEvent();
    });
  return { seen, until };
}
