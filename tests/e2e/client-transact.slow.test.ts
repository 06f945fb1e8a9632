import { type Client, compare, op, type Transaction } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { type ClientTarget, TARGETS } from "../support/client-targets.ts";

/** Fences, and what may go wrong in `transact`, over both channels and at a real etcd. */

const ABORTED = { code: "ABORTED" };
/** As after a `tryLock` that has failed. */
const FAILED = { fence: undefined };
const keysUpTo = (count: number) => Array.from({ length: count }, (_, i) => `k${i}`);
const never = () => new Promise<never>(() => undefined);

describe.each(TARGETS)("at $target", ({ start, it }) => {
  let node: ClientTarget | undefined;
  let client: Client;

  beforeAll(async () => {
    node = await start();
    if (node !== undefined) client = node.open();
  });
  afterAll(async () => {
    client?.close();
    await node?.stop();
  });

  it("a write responds under a fence as without one, and fails once the fence is lost", async () => {
    const { kv } = client.namespace("fenced/");
    const fence = await client.lock("fence");
    const isNew = [compare.version("k", "=", 0)];
    const success = [op.put("k", "success")];
    const writes = (options: object) => [
      () => kv.txn({ compare: isNew, success, failure: [op.get("k")] }, options),
      () => kv.txn({ compare: isNew, success, failure: [op.put("k", "failure")] }, options),
      () => kv.txn({ compare: isNew, success }, options),
      () => kv.txn({ success: keysUpTo(128).map((key) => op.put(key, "")) }, options),
      () => kv.put("k", "put", { ...options, prevKv: true }),
      () => kv.putJson("k", 1, options),
      () => kv.delete("k", { ...options, prefix: true, prevKv: true }),
    ];
    const outcomes = async (options: object) => {
      const all = [];
      for (const write of writes(options)) {
        const { header, ...rest } = await write();
        expect(header).toEqual((await kv.get("k")).header);
        const isStable = (name: string) => !/^header$|Revision$|^lease$/.test(name);
        all.push(JSON.stringify(rest, (name, value) => (isStable(name) ? value : undefined)));
      }
      return all;
    };
    expect(await outcomes({ fence })).toEqual(await outcomes({}));
    await fence.unlock();
    const before = await kv.get("k");
    for (const write of writes({ fence })) await expect(write()).rejects.toMatchObject(ABORTED);
    for (const write of [...writes(FAILED), () => kv.transact(never, FAILED)]) {
      await expect(write()).rejects.toThrow("the fence is undefined");
    }
    expect(await kv.get("k")).toEqual(before);
  });

  it("a write that can't honour a fence refuses it", async () => {
    const { kv, lease, auth } = client;
    await using lock = await client.lock("refused");
    const fenced = { fence: lock } as never;
    const calls: (() => unknown)[] = [
      () => op.put("k", "v", fenced),
      () => op.delete("k", fenced),
      () => Reflect.apply(op.txn, op, [{}, fenced]),
      () => kv.txn(fenced),
      () => kv.transact((transaction) => transaction.putJson("k", 1, fenced)),
      () => kv.transact((it) => Reflect.apply(it.delete, it, ["k", fenced])),
      () => kv.compact(1, fenced),
      () => lease.grant(60, fenced),
      () => lease.revoke(lock.lease, fenced),
      () => lease.keepAlive(lock.lease, fenced),
      () => lease.keepAliveOnce(lock.lease, fenced),
      () => auth.roleAdd("r", fenced),
      () => client.tryLock("other", fenced),
      () => client.election("other").campaign("me", fenced),
    ];
    for (const call of calls) {
      await expect(async () => call(), `${call}`).rejects.toThrow("a fence would have no effect");
    }
  });

  it.for([
    ["other", 1],
    ["order", 2],
  ] as const)("a compaction after a put of %s rejects no read", async ([changed, expected]) => {
    const { kv } = client.namespace(`compacted-${changed}/`);
    await kv.txn({ success: [op.put("order", "1"), op.put("stock", "1")] });
    let attempts = 0;
    const seen: string[] = [];
    await kv.transact(async (transaction) => {
      const order = await transaction.get("order");
      if (++attempts === 1) {
        const success = [op.put(changed, "2"), op.put("stock", "2")];
        await kv.compact((await kv.txn({ success })).header.revision);
      }
      // Vitest fails the run if one of these is rejected before it is awaited.
      const [first, second] = ["price", "stock"].map(async (key) => await transaction.get(key));
      await first;
      seen.push(`${order} ${await second}`);
      transaction.put("sum", "");
    });
    expect([attempts, ...seen]).toEqual([expected, changed === "order" ? "2 2" : "1 2"]);
  });

  it("a read that fails is reported once, by the transaction", async () => {
    const failing = client.kv.transact(async (transaction) => {
      const reads = [transaction.get(""), transaction.get("a"), transaction.getJson("b")];
      for (const read of reads) await read;
    });
    await expect(failing).rejects.toMatchObject({ refusal: "emptyKey" });
  });

  it("concurrent reads may exceed the server's limit on operations, but no commit may", async () => {
    const { kv } = client.namespace("many/");
    await using fence = await client.lock("many");
    await kv.put("k299", "last");
    const readAll = (transaction: Transaction) =>
      Promise.all(keysUpTo(300).map((key) => transaction.get(key)));
    const values = await kv.transact(readAll, { fence });
    expect(values.map((value) => value?.toString())).toEqual([...new Array(299), "last"]);
    const tooMany = { refusal: "tooManyOps", message: expect.stringContaining("--max-txn-ops") };
    const keys = keysUpTo(129);
    await expect(kv.updateAll(keys, () => keys)).rejects.toMatchObject(tooMany);
    const success = keysUpTo(128).map((key) => op.put(key, ""));
    const nested = { compare: [compare.version("k", "=", 0)], success, failure: success };
    await expect(kv.txn(nested, { fence })).rejects.toMatchObject(tooMany);
  });

  it("a time-out or a signal ends endless conflicts, and a function that hangs", async () => {
    const { kv } = client.namespace("bounded/");
    const rival = async () => `${(await kv.put("k", "rival")).header.revision}`;
    for (const change of [rival, never]) {
      const late = kv.update("k", change, { timeoutMs: 200 });
      await expect(late).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
      const ended = kv.update("k", change, { signal: AbortSignal.timeout(50) });
      await expect(ended).rejects.toMatchObject({ code: "CANCELLED" });
    }
  });
});

test("concurrent reads fit a low limit on operations, and on the size of a response", async () => {
  const flags = { "max-txn-ops": 5 };
  await using server = await startEmbedded({ backend: "memory", listenClientUrl: false, flags });
  const { kv } = server.createClient({ receiveBytesMax: 1_500 });
  const keys = keysUpTo(20);
  for (const key of keys) await kv.put(key, key.padEnd(1_000));
  const values = await kv.transact((it) => Promise.all(keys.map((key) => it.get(key))));
  expect(values.map((value) => `${value}`.trim())).toEqual(keys);
});

test("rival updates end while fake timers stand still", async () => {
  vi.useFakeTimers({ toNotFake: ["setImmediate", "nextTick"] });
  onTestFinished(() => void vi.useRealTimers());
  await using server = await startEmbedded({ backend: "memory", listenClientUrl: false });
  const { kv } = server.client;
  await Promise.all([1, 2, 3].map(() => kv.updateJson<number>("n", (n = 0) => n + 1)));
  expect(await kv.getJson("n")).toBe(3);
});
