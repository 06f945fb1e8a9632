import { type Client, DELETE, op, readJson } from "@kvorum/client";
import { afterAll, beforeAll, describe, expect } from "vitest";
import { type ClientTarget, TARGETS } from "../support/client-targets.ts";

/** `transact`, `update`, `pages` and `follow` in a namespace, over both channels and at a real etcd. */

describe.each(TARGETS)("at $target", ({ start, it }) => {
  let node: ClientTarget | undefined;
  let client: Client;

  beforeAll(async () => {
    node = await start();
    if (node === undefined) return;
    client = node.open();
  });
  afterAll(async () => {
    client?.close();
    await node?.stop();
  });

  it("rival updates lose no change, also of several keys", async () => {
    const { kv } = client.namespace("rivals/");
    const rivals = Array.from({ length: 30 }, (_, i) =>
      i % 2 === 0
        ? kv.update("a", (old) => String(Number(old ?? 0) + 1))
        : kv.updateAllJson<number>(["a", "b"], async ([a = 0, b = 0]) => [a + 1, b - 1]),
    );
    expect(new Set(await Promise.all(rivals)).size).toBe(30);
    expect([await kv.getJson("a"), await client.kv.getJson("rivals/b")]).toEqual([30, -15]);
  });

  it("an update keeps the lease, and writes only what its function returns", async () => {
    const { kv, lease } = client.namespace("kinds/");
    const { ID } = await lease.grant(600);
    await kv.put("k", "1", { lease: ID });
    const revision = await kv.updateJson("k", () => null);
    expect(await kv.update("k", () => undefined)).toBe(revision);
    await expect(kv.update("k", () => Promise.reject(new Error("no")))).rejects.toThrow("no");
    await expect(kv.updateAll(["k", "l"], () => ["x"])).rejects.toThrow("a list of 2 values");
    const [pair] = (await kv.get("k")).kvs;
    expect([`${pair!.value}`, pair!.lease, pair!.modRevision]).toEqual(["null", ID, revision]);
    await kv.update("k", () => DELETE);
    expect((await kv.get("k")).count).toBe(0);
  });

  it("a key that an update only reads guards it too, and its signal ends it", async () => {
    const { kv } = client.namespace("guard/");
    const stop = new AbortController();
    let calls = 0;
    const interfering = async () => {
      if (++calls === 3) stop.abort();
      await kv.put("read", "");
      return [undefined, "x"];
    };
    const updating = kv.updateAll(["read", "written"], interfering, { signal: stop.signal });
    await expect(updating).rejects.toMatchObject({ code: "CANCELLED" });
    expect([calls, (await kv.get("written")).count]).toEqual([3, 0]);
  });

  it("rival transactions see one revision each, and keep a sum", async () => {
    const { kv } = client.namespace("bank/");
    await kv.txn({ success: [op.putJson("a", 100), op.putJson("b", { sum: 0 })] });
    const move = () =>
      kv.transact(async (transaction) => {
        const a = (await transaction.getJson<number>("a"))!;
        const b = (await transaction.getJson<{ sum: number }>("b"))!;
        if (a + b.sum !== 100) throw new Error(`read ${a} beside ${b.sum}`);
        transaction.putJson("a", a - 1);
        transaction.putJson("b", { sum: b.sum + 1 });
        return b.sum;
      });
    expect(new Set(await Promise.all(Array.from({ length: 20 }, move))).size).toBe(20);
    expect([await kv.getJson("a"), await kv.getJson("b")]).toEqual([80, { sum: 20 }]);
  });

  it("a transaction reads its own writes, attaches leases, and outlasts a compaction", async () => {
    const { kv, lease } = client.namespace("own/");
    const { ID } = await lease.grant(600);
    await kv.put("gone", "1");
    let attempts = 0;
    const ended = await kv.transact(async (transaction) => {
      await transaction.get("gone");
      if (++attempts === 1) await kv.compact((await kv.put("other", "")).header.revision);
      await transaction.get("other");
      transaction.delete("gone");
      transaction.put("leased", "first", { lease: ID });
      transaction.put("leased", "second", { ignoreLease: true });
      expect([await transaction.get("gone"), `${await transaction.get("leased")}`]).toEqual([
        undefined,
        "second",
      ]);
      return transaction;
    });
    const { kvs } = await kv.get("", { prefix: true });
    const pairs = kvs.map(({ key, value, lease }) => `${key}=${value} ${lease}`);
    expect([attempts, ...pairs]).toEqual([1, `leased=second ${ID}`, "other= 0"]);
    expect(() => ended.put("late", "")).toThrow("the transaction has ended");
  });

  it("a lock or a leadership of any namespace fences a transaction", async () => {
    const { kv } = client.namespace("fenced/");
    const others = client.namespace("fences/");
    for (const fence of [await others.lock("l"), await others.election("e").campaign("me")]) {
      await kv.updateJson<number>("n", (n = 0) => n + 1, { fence });
      await client.lease.revoke(fence.lease);
      const late = kv.transact((transaction) => transaction.delete("n"), { fence });
      await expect(late).rejects.toMatchObject({ code: "ABORTED" });
      await expect(kv.transact(() => 0, { fence })).rejects.toMatchObject({ code: "ABORTED" });
    }
    expect(await kv.getJson("n")).toBe(2);
  });

  it("follow gives whole revisions, also where one response has several", async () => {
    const space = client.namespace("whole/");
    const { pages } = space.kv;
    space.kv.pages = async function* (...args) {
      yield* pages.apply(space.kv, args);
      for (const n of [1, 2])
        await space.kv.txn({ success: [op.putJson("a", n), op.putJson("b", -n)] });
    };
    const seen: unknown[] = [];
    for await (const step of space.follow("", { wholeRevisions: true })) {
      if (step.kind === "list") continue;
      seen.push(step.changes.map((change) => change.kind === "put" && readJson(change)));
      if (seen.length === 2) break;
    }
    expect(seen).toEqual([
      [1, -1],
      [2, -2],
    ]);
  });

  it("pages are of one revision, grow, and stay within their prefix", async () => {
    const { kv } = client.namespace("pages/");
    const keys = Array.from({ length: 2_000 }, (_, i) => `k${String(i).padStart(4, "0")}`);
    for (let i = 0; i < keys.length; i += 100) {
      await kv.txn({ success: keys.slice(i, i + 100).map((key) => op.put(key, "v")) });
    }
    const { revision } = (await client.kv.put("pages0", "outside")).header;
    const pages = [];
    for await (const page of kv.pages("")) {
      pages.push(page);
      await kv.delete(keys.at(-pages.length)!);
    }
    expect(pages.map(({ kvs }) => kvs.length)).toEqual([500, 1_000, 500]);
    expect(pages.flatMap(({ kvs }) => kvs.map(({ key }) => `${key}`))).toEqual(keys);
    expect(pages.map(({ header }) => header.revision)).toEqual(new Array(3).fill(revision));
    expect((await kv.pages("none").next()).value).toMatchObject({ kvs: [], more: false });
    await expect(kv.pages("", { limit: 0 }).next()).rejects.toThrow("a whole number from 1");
  });

  it("follow lists again when the changes that it needs are compacted", async () => {
    const space = client.namespace("follow/");
    await space.kv.put("gone", "");
    // These come between the first listing and its watch.
    const { pages } = space.kv;
    space.kv.pages = async function* (...args) {
      space.kv.pages = pages;
      yield* space.kv.pages(...args);
      await space.kv.delete("gone");
      await space.kv.compact((await space.kv.put("new", "")).header.revision);
    };
    const stop = new AbortController();
    const seen: string[] = [];
    for await (const change of space.follow("", { signal: stop.signal })) {
      const keys = change.kind === "list" ? change.kvs.map(({ key }) => key) : change.key;
      seen.push(`${change.kind} ${keys}`);
      if (seen.length === 2) await space.kv.put("later", "");
      if (seen.length === 3) stop.abort();
    }
    expect(seen).toEqual(["list gone", "list new", "put later"]);
  });
});
