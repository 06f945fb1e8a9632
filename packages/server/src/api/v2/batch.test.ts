import { ApiError } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { validateTxn } from "../rpc/kv/txn-validation.ts";
import type { Changes } from "./changes.ts";
import type { V2Event } from "./event.ts";
import { decideChange } from "./key-change.ts";
import { readKey } from "./key-read.ts";
import type { KeyRequest } from "./key-request.ts";
import { v2Limits } from "./limits.ts";
import { CONNECTED, FarCluster } from "./testing/far-cluster.ts";
import { effectsOf, Tree } from "./tree.ts";
import { V2Error } from "./v2-error.ts";

function requestOf(path: string, fields: Partial<KeyRequest> = {}): KeyRequest {
  return { method: "PUT", path, value: "x", prevValue: "", prevIndex: 0n, ...fields } as KeyRequest;
}

const setsOf = (length: number, value = "x") =>
  Array.from({ length }, (_, at) => requestOf(`/${at}`, { value }));

function refusalOf(error: unknown): V2Error | ApiError {
  if (error instanceof V2Error || error instanceof ApiError) return error;
  throw error;
}

/**
 * Sends all requests at once. The first finds the member idle and goes alone.
 * @returns each one's index or error message, and the number of transactions
 */
async function sendAll(requests: KeyRequest[], flags: Parameters<FarCluster["member"]>[1] = {}) {
  const cluster = new FarCluster(10);
  const member = cluster.member("leader", flags);
  await cluster.clock.run(0);
  const first = member.make(requestOf("/first"), CONNECTED);
  await cluster.clock.run(0);
  const responses = requests.map((request) =>
    member.make(request, CONNECTED).then(
      ({ node }) => node.modifiedIndex,
      (error: unknown) => refusalOf(error).message,
    ),
  );
  await cluster.clock.run(5_000);
  await first;
  return { responses: await Promise.all(responses), writes: cluster.written.length - 1 };
}

test.each([
  [{}, 1],
  [{ txnOpsMax: 8 }, 3],
  [{ requestBytesMax: 8_000 }, 2],
  [{ isAudited: true }, 6],
])("with %o, six independent changes take %i transactions", async (flags, writes) => {
  const responses = [2, 3, 4, 5, 6, 7];
  expect(await sendAll(setsOf(6, "x".repeat(1_000)), flags)).toEqual({ responses, writes });
});

test("changes wait for those that they depend on, and others pass them", async () => {
  const requests = [
    requestOf("/d/a"),
    requestOf("/d/a"),
    requestOf("/d/b"),
    requestOf("/d", { method: "DELETE", recursive: true }),
    requestOf("/e"),
  ];
  expect(await sendAll(requests)).toEqual({ responses: [2, 4, 5, 6, 3], writes: 3 });
});

test("a refused change fails no other", async () => {
  const large = requestOf("/large", { value: "x".repeat(5_000) });
  const stale = requestOf("/first", { prevValue: "y" });
  const requests = [requestOf("/a"), stale, large, stale, requestOf("/b")];
  const compareFailed = "Compare failed ([y != x])";
  expect((await sendAll(requests, { requestBytesMax: 4_000 })).responses).toEqual([
    2,
    compareFailed,
    "etcdserver: request is too large",
    compareFailed,
    3,
  ]);
});

test("a batch fills the memory no further than single changes would", async () => {
  const { responses } = await sendAll(setsOf(4), { keysBytesMax: 3 * v2Limits.nodeBytes });
  const full = expect.stringContaining("of the member's memory");
  expect(responses).toEqual([2, 3, full, full]);
});

test("the change of a client that has gone is dropped, and the others are written", async () => {
  const cluster = new FarCluster(10);
  const member = cluster.member("follower");
  await cluster.clock.run(0);
  const leaving = { cancelled: false };
  const responses = Promise.allSettled(
    setsOf(3).map((request, at) => member.make(request, at === 1 ? leaving : CONNECTED)),
  );
  // The transaction is on its way to the leader.
  await cluster.clock.run(1);
  leaving.cancelled = true;
  await cluster.clock.run(1_000);
  expect(await responses).toMatchObject([
    { value: { node: { key: "/0", modifiedIndex: 1 } } },
    { reason: { message: "context canceled" } },
    { value: { node: { key: "/2", modifiedIndex: 2 } } },
  ]);
  expect(cluster.load().tree.find("/1").kind).toBe("missing");
});

test.each([1, 2, 3])("batches equal changes made one by one, seed %i", async (seed) => {
  const prng = createPrng(seed);
  const pick = <Item>(...items: Item[]) => items[prng.below(items.length)]!;
  const randomRequest = () => {
    const names = Array.from({ length: pick(1, 2, 2, 3, 3) }, () => `/${prng.below(4)}`);
    const kind = pick<Partial<KeyRequest>>(
      {},
      {},
      { dir: true },
      { prevExist: pick(true, false) },
      { prevValue: pick("x", "y") },
      { method: "POST" },
      { method: "DELETE", dir: true, recursive: pick(true, false) },
    );
    return requestOf(names.join(""), { value: pick("x", "y"), ...kind });
  };
  const cluster = new FarCluster(2);
  const members = [cluster.member("leader"), cluster.member("follower")];
  await cluster.clock.run(0);
  const done: { request: KeyRequest; outcome: V2Event | V2Error; order: number }[] = [];
  let acknowledgedIndex = 0;
  const client = async (member: Changes) => {
    for (let count = 0; count < 40; count++) {
      const [request, indexBefore] = [randomRequest(), acknowledgedIndex];
      const outcome = await member.make(request, CONNECTED).catch(refusalOf);
      if (outcome instanceof ApiError) throw outcome;
      const index = outcome instanceof V2Error ? outcome.index : outcome.node.modifiedIndex!;
      expect(index).toBeGreaterThanOrEqual(indexBefore);
      acknowledgedIndex = Math.max(acknowledgedIndex, index);
      done.push({ request, outcome, order: outcome instanceof V2Error ? index + 0.5 : index });
    }
  };
  const clients = Promise.all(Array.from({ length: 24 }, (_, at) => client(members[at % 2]!)));
  await cluster.clock.run(60_000);
  await clients;

  const model = { tree: new Tree(), index: 0, nowMs: 0 };
  for (const { request, outcome } of done.sort((a, b) => a.order - b.order)) {
    if (outcome instanceof V2Error) {
      expect(() => decideChange(model, request)).toThrow(outcome);
      continue;
    }
    expect(outcome).toEqual(decideChange(model, request));
    model.tree.apply(effectsOf(model.tree, outcome));
    model.index++;
  }
  const all = { path: "", recursive: true, sorted: true };
  expect(readKey({ ...model, tree: cluster.load().tree }, all)).toEqual(readKey(model, all));
  for (const txn of cluster.written) validateTxn(txn, 128);
  expect(cluster.written.length).toBeLessThan(model.index / 1.5);
});

test.each([
  { bytes: Infinity, keys: Infinity, kept: v2Limits.historyEvents },
  { bytes: 3.5 * 20 * 1_100, keys: Infinity, kept: 4 },
  { bytes: Infinity, keys: 100, kept: 6 },
  { bytes: 0, keys: 0, kept: 1 },
])("with $bytes bytes and $keys keys, the newest $kept events stay", async ({ kept, ...limit }) => {
  const cluster = new FarCluster(2);
  const [unlimited, limited] = [cluster.member("leader"), cluster.member("follower", {}, limit)];
  await cluster.clock.run(0);
  const send = async (member: Changes, requests: KeyRequest[]) => {
    const made = Promise.all(requests.map((request) => member.make(request, CONNECTED)));
    await cluster.clock.run(1_000);
    await made;
  };
  // The first member leaves all events behind, and the keys of the next ones wrap around.
  const before = v2Limits.historyEvents - 10;
  await send(unlimited, setsOf(before));
  for (let index = before + 1; index < before + 20; index++) {
    await send(limited, [requestOf(`/large${index}`, { value: "x".repeat(1_000) })]);
    // Until then, some of the small events fit too.
    if (index <= before + 4) continue;
    const length = Math.min(kept, index);
    const newest = Array.from({ length }, (_, at) => index + 1 - length + at);
    expect(cluster.storedEvents()).toEqual(newest);
  }
  for (const txn of cluster.written) validateTxn(txn, 128);
});
