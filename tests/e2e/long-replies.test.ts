import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:http2";
import { Client } from "@kvorum/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.js";
import { grpcFrame } from "../support/raw-grpc.js";

/** Ranges of many megabytes, and clients that don't take them. */

const pairs = Array.from({ length: 400 }, (_, i) => {
  return [`k${100 + i}`, randomBytes(60_000 + i)] as const;
});

let node: ServerProcess;
let client: Client;
beforeAll(async () => {
  node = await startKvorum("lmdb", { args: ["--cache-bytes", "1000000"] });
  client = new Client({ endpoints: [node.endpoint] });
  for (const [key, value] of pairs) await client.kv.put(key, value);
});
afterAll(async () => {
  await client.close();
  await node.stop();
});

const isOf = (expected: typeof pairs, values: readonly Uint8Array[]): boolean =>
  Buffer.concat(values).equals(Buffer.concat(expected.map(([, value]) => value)));

/** Asks for all keys, and reads nothing until it is told to. */
async function stall(method: "Range" | "RangeStream") {
  const session = connect(`http://${node.endpoint}`);
  onTestFinished(() => session.destroy());
  const stream = session.request({
    ...{ ":method": "POST", ":path": `/etcdserverpb.KV/${method}` },
    ...{ "content-type": "application/grpc", te: "trailers" },
  });
  // A RangeRequest from "k" to "l".
  stream.end(grpcFrame(Buffer.from("\x0a\x01k\x12\x01l")));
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

test("in JSON too, up to the gateway's bound", async () => {
  const ask = (limit: number) =>
    fetch(`http://${node.endpoint}/v3/kv/range`, {
      method: "POST",
      body: JSON.stringify({ key: btoa("k"), range_end: btoa("l"), limit }),
    });
  const { kvs } = (await (await ask(250)).json()) as { kvs: { value: string }[] };
  const values = kvs.map(({ value }) => Buffer.from(value, "base64"));
  expect(isOf(pairs.slice(0, 250), values)).toBe(true);
  expect(await (await ask(0)).text()).toMatch(/larger than max \(24\d{6} vs. 16777216\)/);
});

test("hold up no compaction when their clients stop reading", async () => {
  const [range, stream] = [await stall("Range"), await stall("RangeStream")];
  const [key, value] = pairs.at(-1)!;
  const { header } = await client.kv.put(key, value);
  await client.kv.compact(header!.revision, { physical: true });
  const compacted = "11 etcdserver: mvcc: required revision has been compacted";
  expect([await range(), await stream()]).toEqual([compacted, compacted]);
});
