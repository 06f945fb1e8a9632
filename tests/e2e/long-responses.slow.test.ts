import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:http2";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { Client, op } from "@kvorum/client";
import { afterAll, assert, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.ts";
import { grpcFrame } from "../support/raw-grpc.ts";

/** Unary and watch responses of many megabytes, and clients that don't take them. */

const pairs = Array.from({ length: 400 }, (_, i) => {
  return [`k${100 + i}`, randomBytes(60_000 + i)] as const;
});

let node: ServerProcess;
let client: Client;
beforeAll(async () => {
  node = await startKvorum("lmdb", { args: ["--cache-bytes", "1000000"] });
  client = new Client({ endpoints: [node.endpoint] });
  await fill();
});
afterAll(async () => {
  await client.close();
  await node.stop();
});

async function fill(): Promise<void> {
  for (const [key, value] of pairs) await client.kv.put(key, value);
}

const valuesOf = (kvs: readonly { readonly value: Uint8Array }[]) => kvs.map(({ value }) => value);

const isOf = (expected: typeof pairs, values: readonly Uint8Array[]): boolean =>
  Buffer.concat(values).equals(Buffer.concat(expected.map(([, value]) => value)));

/**
 * The range from "k" to "l", encoded as in a RangeRequest, DeleteRangeRequest or
 * WatchCreateRequest.
 */
const ALL = "\x0a\x01k\x12\x01l";

/** Makes a call, and reads nothing until it is told to. */
async function stall(method: string, request = ALL) {
  const session = connect(`http://${node.endpoint}`);
  onTestFinished(() => session.destroy());
  const stream = session.request({
    ":method": "POST",
    ":path": `/etcdserverpb.${method}`,
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.end(grpcFrame(Buffer.from(request)));
  await once(stream, "response");
  return async (): Promise<string> => {
    const [trailers] = await once(stream.resume(), "trailers");
    return `${trailers["grpc-status"]} ${trailers["grpc-message"] ?? ""}`.trim();
  };
}

test("arrive whole, with their count, in either order", async () => {
  const all = await client.kv.get("k", { prefix: true });
  const values = all.kvs.map(({ value }) => value);
  expect([isOf(pairs, values), all.count, all.more]).toEqual([true, 400, false]);
  const last = await client.kv.get("k", { prefix: true, order: "descend", limit: 300 });
  const lastValues = last.kvs.map(({ value }) => value).reverse();
  expect([isOf(pairs.slice(100), lastValues), last.count, last.more]).toEqual([true, 400, true]);
});

test("in JSON too, converted whole or streamed", async () => {
  const ask = (limit: number) =>
    fetch(`http://${node.endpoint}/v3/kv/range`, {
      method: "POST",
      body: JSON.stringify({ key: btoa("k"), range_end: btoa("l"), limit }),
    });
  for (const limit of [250, 400]) {
    const response = await ask(limit);
    const { kvs } = (await response.json()) as { kvs: { value: string }[] };
    const values = kvs.map(({ value }) => Buffer.from(value, "base64"));
    expect(isOf(pairs.slice(0, limit), values)).toBe(true);
    expect(response.headers.has("content-length")).toBe(limit === 250);
  }
});

test("of a transaction, and to those who watch it, in gRPC and in JSON", async () => {
  onTestFinished(fill);
  const startRevision = (await client.kv.get("k")).header.revision + 1;
  const options = { prefix: true, prevKv: true };
  const watchers = [false, true].map((fragment) =>
    client.watch("k", { ...options, fragment, startRevision }),
  );
  const { succeeded, results } = await client.kv.txn({
    success: [
      op.get("k", { prefix: true }),
      op.put("j", "between"),
      op.txn({ success: [op.delete("k", options), op.get("j")] }),
    ],
  });
  assert(succeeded);
  const [all, , nested] = results;
  assert(nested.succeeded);
  const [deleted, between] = nested.results;
  expect([isOf(pairs, valuesOf(all.kvs)), isOf(pairs, valuesOf(deleted.prevKvs))]).toEqual([
    true,
    true,
  ]);
  expect([all.count, deleted.deleted, String(between.kvs[0]!.value)]).toEqual([
    400,
    400,
    "between",
  ]);
  for (const watcher of watchers) {
    const { value } = await watcher[Symbol.asyncIterator]().next();
    expect(isOf(pairs, valuesOf(value!.events.map(({ prevKv }) => prevKv!)))).toBe(true);
    watcher.cancel();
  }
  const create_request = {
    key: btoa("k"),
    range_end: btoa("l"),
    prev_kv: true,
    start_revision: startRevision,
  };
  const { body } = await fetch(`http://${node.endpoint}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request }),
  });
  const input = Readable.fromWeb(body!);
  onTestFinished(() => void input.destroy());
  const lines = createInterface({ input })[Symbol.asyncIterator]();
  await lines.next();
  const events: { prev_kv: { value: string } }[] = JSON.parse((await lines.next()).value!).result
    .events;
  expect(
    isOf(
      pairs,
      events.map(({ prev_kv }) => Buffer.from(prev_kv.value, "base64")),
    ),
  ).toBe(true);
});

test("a transaction that lists more than can be sent is refused, and what it wrote stands", async () => {
  const lists = Array.from({ length: 100 }, () => op.get("k", { prefix: true }));
  for (const success of [lists, [...lists, op.put("j", "stands")]]) {
    await expect(client.kv.txn({ success })).rejects.toThrow("transaction response too large");
  }
  expect(String((await client.kv.get("j")).kvs[0]!.value)).toBe("stands");
});

test("hold up no compaction when their clients stop reading", async () => {
  const reads = [await stall("KV/Range"), await stall("KV/RangeStream")];
  // Both with prev_kv.
  const watch = await stall("Watch/Watch", `\x0a\x08${ALL}\x30\x01`);
  const deletion = await stall("KV/DeleteRange", `${ALL}\x18\x01`);
  const { header } = await client.kv.get("k");
  await client.kv.compact(header.revision, { physical: true });
  const compacted = "11 etcdserver: mvcc: required revision has been compacted";
  // The range and the deletion list less than the write buffer holds, so their records are saved.
  expect(await Promise.all(reads.map((read) => read()))).toEqual(["0", compacted]);
  const timedOut = "14 etcdserver: request timed out";
  expect([await watch(), await deletion()]).toEqual([timedOut, "0"]);
});
