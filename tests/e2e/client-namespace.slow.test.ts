import { type Client, compare, op } from "@kvorum/client";
import { afterAll, beforeAll, describe, expect } from "vitest";
import { type ClientTarget, TARGETS } from "../support/client-targets.ts";

/** Keys below a prefix as a space of their own, over both channels and at a real etcd. */

describe.each(TARGETS)("at $target", ({ target, start, it }) => {
  let node: ClientTarget | undefined;
  let client: Client;

  beforeAll(async () => {
    node = await start();
    if (node === undefined) return;
    client = node.open();
    // Neighbours of the prefix, which no range of the namespace may reach.
    for (const key of ["ap", "app", "app0", "b"]) await client.kv.put(key, "outside");
  });
  afterAll(async () => {
    client?.close();
    await node?.stop();
  });

  const names = async (prefix = ""): Promise<string[]> =>
    (await client.kv.get(prefix, { prefix: true })).kvs.map(({ key }) => key.toString());

  it("ranges, deletions and earlier pairs are those below the prefix", async () => {
    const { kv } = client.namespace("ap").namespace("p/");
    await kv.put("a", "1");
    await kv.put("b", "2");
    expect((await kv.put("a", "3", { prevKv: true })).prevKv?.key.toString()).toBe("a");
    const keysOf = async (...range: Parameters<typeof kv.get>) =>
      (await kv.get(...range)).kvs.map(({ key }) => key.toString());
    expect(await keysOf("", { prefix: true })).toEqual(["a", "b"]);
    expect(await keysOf("a", { fromKey: true })).toEqual(["a", "b"]);
    expect(await keysOf("a", { rangeEnd: "b" })).toEqual(["a"]);
    const streamed = [];
    if (target !== "etcd") {
      for await (const { kvs } of kv.getStream("", { prefix: true })) streamed.push(...kvs);
      expect(streamed.map(({ key }) => key.toString())).toEqual(["a", "b"]);
    }
    expect(await names("app/")).toEqual(["app/a", "app/b"]);
    const deleted = await kv.delete("", { prefix: true, prevKv: true });
    expect(deleted.prevKvs.map(({ key }) => key.toString())).toEqual(["a", "b"]);
    await expect(kv.put("", "x")).rejects.toMatchObject({ refusal: "emptyKey" });
    expect(await names()).toEqual(["ap", "app", "app0", "b"]);
  });

  it("conditions, requests and responses of transactions are, too, at any depth", async () => {
    const { kv } = client.namespace("t/");
    await kv.put("k", "v");
    const inner = op.txn({ success: [op.put("n", "1", { prevKv: true }), op.get("k")] });
    const done = await kv.txn({
      compare: [compare.value("k", "=", "v"), compare.version("", "<", 9, { prefix: true })],
      success: [inner, op.get("", { prefix: true }), op.delete("gone", { rangeEnd: "gonf" })],
      failure: [op.get("k")],
    });
    if (!done.succeeded) throw new Error("the conditions hold");
    const [nested, found, removed] = done.results;
    if (!nested.succeeded) throw new Error("there are no conditions");
    expect(nested.results[1].kvs[0]?.key.toString()).toBe("k");
    expect(found.kvs.map(({ key }) => key.toString())).toEqual(["k", "n"]);
    expect(removed.deleted).toBe(0);
    expect(await names("t/")).toEqual(["t/k", "t/n"]);
  });

  it("watches tell of them alone, until the signal ends the watch", async () => {
    const space = client.namespace("w/");
    const ended = new AbortController();
    const { header } = await client.kv.put("w", "outside");
    const startRevision = header.revision + 1;
    const options = { prefix: true, prevKv: true, startRevision, signal: ended.signal };
    const watcher = space.watch("", options);
    await space.kv.put("a", "1");
    await client.kv.put("w0", "outside");
    await space.kv.delete("a");
    const seen: string[] = [];
    for await (const { kind, key, previous } of watcher.changes()) {
      seen.push(`${kind} ${key} ${previous?.key}`);
      if (kind === "delete") ended.abort();
    }
    expect(seen).toEqual(["put a undefined", "delete a a"]);
    expect(watcher.isEnded).toBe(true);
    const late = space.watch("a", { signal: ended.signal });
    for await (const _ of late) throw new Error("it ended before it began");
  });

  it("leases, locks and elections name their keys without it", async () => {
    const space = client.namespace("l/");
    const lock = await space.lock("job", { ttlSeconds: 600 });
    expect(await names("l/")).toEqual([`l/${lock.key}`]);
    await client.kv.put("outside", "", { lease: lock.lease });
    expect((await space.lease.timeToLive(lock.lease, { keys: true })).keys).toEqual([lock.key]);
    expect((await space.kv.txn({ compare: [lock.owner] })).succeeded).toBe(true);
    expect(await space.tryLock("job")).toBeUndefined();
    await lock[Symbol.asyncDispose]();
    const leadership = await space.election("job").campaign("me", { ttlSeconds: 600 });
    expect((await space.election("job").leader())?.kv.key).toEqual(leadership.key);
    await leadership[Symbol.asyncDispose]();
    expect(await names("l/")).toEqual([]);
  });

  it("JSON comes back as it was put, and what is none is named", async () => {
    const { kv } = client.namespace("j/");
    await kv.putJson("a", { list: [1, "ü"] });
    expect(await kv.getJson("a")).toEqual({ list: [1, "ü"] });
    expect(await kv.getJson("none")).toBeUndefined();
    await kv.put("bad", "{");
    await expect(kv.getJson("bad")).rejects.toThrow(/^the value of "bad" is no JSON: /);
    await expect(kv.putJson("a", undefined)).rejects.toThrow(
      "JSON can't encode a value of type undefined",
    );
  });
});
