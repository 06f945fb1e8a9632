import { type Client, compare, op } from "@kvorum/client";
import { afterAll, beforeAll, describe, expect } from "vitest";
import { CHANNELS, type ClientTarget } from "../support/client-targets.ts";

/**
 * A call takes its arguments when it is made. Each call here has its buffers overwritten as soon as
 * it has returned. The client has a user, so every request waits for a token.
 */

/** Calls `use` with a source of buffers, and overwrites them all when it has returned. */
function reusing<Result>(use: (bytes: (text: string) => Buffer) => Result): Result {
  const lent: Buffer[] = [];
  const result = use((text) => lent[lent.push(Buffer.from(text)) - 1]!);
  for (const buffer of lent) buffer.fill("#");
  return result;
}

const ALL = { prefix: true } as const;
const texts = (kvs: readonly { key: Buffer; value: Buffer }[]) =>
  kvs.map(({ key, value }) => `${key}=${value}`);

describe.each(CHANNELS)("at $target", ({ start, it }) => {
  let node: ClientTarget;
  let client: Client;
  const listed = async (prefix: string) => texts((await client.kv.get(prefix, ALL)).kvs);

  beforeAll(async () => {
    node = await start();
    await using first = node.open();
    await first.auth.userAdd("root", "secret");
    await first.auth.roleAdd("root");
    await first.auth.userGrantRole("root", "root");
    await first.auth.enable();
    client = node.open({ auth: { username: "root", password: "secret" } });
  });
  afterAll(async () => {
    client.close();
    await node.stop();
  });

  it("single requests, also those that are sent again with a new token", async () => {
    const { kv, auth, diagnostics } = client;
    await reusing((b) => kv.put(b("one/a"), b("1")));
    await auth.userChangePassword("root", "secret");
    await reusing((b) => kv.putJson(b("one/b"), 2));
    await reusing((b) => client.namespace(b("one/")).kv.put(b("c"), b("3")));
    await reusing((b) => kv.delete(b("one/b"), { rangeEnd: b("one/c") }));
    const { kvs } = await reusing((b) => kv.get(b("one/"), { rangeEnd: b("one0") }));
    expect(texts(kvs)).toEqual(["one/a=1", "one/c=3"]);
    const history = await reusing((b) => diagnostics.keyHistory({ key: b("one/a") }));
    expect(history.versions).toHaveLength(1);
    await auth.roleAdd("r");
    await reusing((b) => auth.roleGrantPermission("r", { access: "read", key: b("k") }));
    expect(`${(await auth.roleGet("r")).perm[0]!.key}`).toBe("k");
    await reusing((b) => auth.roleRevokePermission("r", { key: b("k") }));
  });

  it("a view of any type stands for its bytes", async () => {
    await client.kv.put("view", new Uint16Array([0x6161, 0x6262]) as never);
    expect(await listed("view")).toEqual(["view=aabb"]);
  });

  it("the builders of a transaction", async () => {
    await client.kv.txn({ success: ["txn/a", "txn/b"].map((key) => op.put(key, "0")) });
    (op.get("", ALL).request!.value as { key: Uint8Array }).key.fill(0xff);
    const txn = reusing((b) => ({
      compare: [compare.value(b("txn/a"), "=", b("0"), { rangeEnd: b("txn/c") })],
      success: [
        op.delete(b("txn/a"), { rangeEnd: b("txn/b") }),
        op.txn({ success: [op.put(b("txn/c"), b("1"))] }),
        op.get(b("txn/"), { rangeEnd: b("txn0") }),
      ] as const,
    }));
    const { succeeded, results } = await client.kv.txn(txn);
    expect(succeeded && texts(results[2].kvs)).toEqual(["txn/b=0", "txn/c=1"]);
    expect(await listed("")).toContain("txn/c=1");
  });

  it("updates and transactions, in each attempt", async () => {
    const { kv, lease } = client;
    const next = Buffer.alloc(1);
    const count = (old: Buffer | undefined) => next.fill(`${Number(old ?? 0) + 1}`);
    const keys = ["up/b"];
    const updates = [
      ...[1, 2, 3].map(() => reusing((b) => kv.update(b("up/a"), count))),
      kv.updateAll(keys, () => [next.fill("x")]),
    ];
    keys[0] = "up/wrong";
    await Promise.all(updates);
    const options = { lease: (await lease.grant(600)).ID };
    await kv.transact((transaction) => {
      reusing((b) => transaction.put(b("up/c"), b("y"), options));
      options.lease = 0n;
    });
    expect(await listed("up/")).toEqual(["up/a=3", "up/b=x", "up/c=y"]);
    expect((await kv.get("up/c")).kvs[0]!.lease).not.toBe(0n);
    const bad = kv.transact((transaction) => reusing((b) => transaction.getJson(b("up/b"))));
    await expect(bad).rejects.toThrow('"up/b" is no JSON');
  });

  it("loops, which begin only with their first step", async () => {
    const { kv } = client;
    await kv.txn({ success: ["loop/a", "loop/b"].map((key) => op.put(key, "1")) });
    const options = { limit: 1, keysOnly: false };
    const pages = reusing((b) => kv.pages(b("loop/"), options));
    const chunks = reusing((b) => kv.getStream(b("loop/"), { rangeEnd: b("loop0") }));
    const followed = reusing((b) => client.follow(b("loop/")));
    options.keysOnly = true;
    for (const loop of [pages, chunks]) {
      const kvs = [];
      for await (const page of loop) kvs.push(...page.kvs);
      expect(texts(kvs)).toEqual(["loop/a=1", "loop/b=1"]);
    }
    expect((await followed.next()).value).toMatchObject({ kvs: { length: 2 } });
    const startRevision = (await kv.put("loop/c", "2")).header.revision;
    const watched = reusing((b) => client.watch(b("loop/c"), { startRevision })).changes();
    for (const loop of [followed, watched]) {
      expect((await loop.next()).value).toMatchObject({ key: Buffer.from("loop/c") });
      await loop.return();
    }
  });

  it("locks and elections, whose results the caller may change too", async () => {
    await using lock = await reusing((b) => client.lock(b("lock")));
    const election = reusing((b) => client.election(b("vote")));
    await using leadership = await reusing((b) => election.campaign(b("first")));
    const observed = election.observe();
    const first = (await observed.next()).value!;
    expect(`${first.kv.value}`).toBe("first");
    for (const key of [lock.key, leadership.key, first.kv.key]) key.fill("#");
    expect((await client.kv.txn({ compare: [lock.owner] })).succeeded).toBe(true);
    await reusing((b) => leadership.proclaim(b("second")));
    expect(`${(await observed.next()).value!.kv.value}`).toBe("second");
    await observed.return();
  });

  it("a client's own options", async () => {
    const auth = { username: "root", password: "secret" };
    await using own = node.open({ auth });
    auth.username = "other";
    expect((await own.auth.userList()).users).toEqual(["root"]);
  });
});
