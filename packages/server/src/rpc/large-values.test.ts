import { once } from "node:events";
import { connect } from "node:http2";
import { etcdserverpb } from "@kvorum/api";
import { Client } from "@kvorum/client";
import { transportLimits } from "@kvorum/grpc";
import { BufferedBackend } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../embed.js";

const { RangeRequest, TxnRequest, PutRequest, DeleteRangeRequest } = etcdserverpb;
const [CALLS, VALUE_BYTES] = [60, 400_000];
const keys = Array.from({ length: CALLS }, (_, i) => Buffer.from(`k${100 + i}`));

const PAGE = { rangeEnd: Buffer.from("l"), limit: 1 };
const range = (more: object) => (key: Buffer) =>
  RangeRequest.encode(RangeRequest.fromPartial({ key, ...more }));
const txn = (other: "requestRange" | "requestPut") => (key: Buffer) => {
  const success = [{ request: { $case: "requestRange", value: { key } } } as const];
  const failure = [{ request: { $case: other, value: { key } } }];
  return TxnRequest.encode(TxnRequest.fromPartial({ success, failure }));
};
const put = (key: Buffer) => PutRequest.encode(PutRequest.fromPartial({ key, prevKv: true }));
const remove = (key: Buffer) =>
  DeleteRangeRequest.encode(DeleteRangeRequest.fromPartial({ key, prevKv: true }));

/** A member with little room for replies, and uncached large values. */
async function start() {
  vi.spyOn(transportLimits, "sharedQueueBytes", "get").mockReturnValue(1_000_000);
  onTestFinished(() => void vi.restoreAllMocks());
  const server = await startEmbedded({ backend: "memory", flags: { "cache-bytes": 1_000 } });
  const client = new Client({ endpoints: server.endpoints });
  const session = connect(`http://${server.endpoints[0]}`);
  onTestFinished(() => {
    client.close();
    session.close();
    return server.stop();
  });
  for (const [i, key] of keys.entries()) await client.kv.put(key, Buffer.alloc(VALUE_BYTES, i));
  // That commits all.
  await client.kv.compact(CALLS, { physical: true });
  const send = (method: string, message: Uint8Array) => {
    const stream = session.request({
      ...{ ":method": "POST", ":path": `/etcdserverpb.KV/${method}` },
      ...{ "content-type": "application/grpc", te: "trailers" },
    });
    return stream.end(Buffer.from([0, 0, 0, 0, message.length, ...message]));
  };
  return { send, reads: vi.spyOn(BufferedBackend.prototype, "engineRecord").mock };
}

test.each([
  ["Range", "a key", range({})],
  ["Range", "a page", range(PAGE)],
  ["RangeStream", "a key", range({})],
  ["RangeStream", "a page", range(PAGE)],
  ["Txn", "reads", txn("requestRange")],
  ["Txn", "writes", txn("requestPut")],
  ["Put", "a key", put],
  ["DeleteRange", "a key", remove],
])("%s of %s: large values are read as their client takes them", async (method, _, encode) => {
  const { send, reads } = await start();
  let [takenBytes, aheadMax] = [0, 0];
  const replies = keys.map(async (key, i) => {
    const parts: Buffer[] = [];
    const stream = send(method, encode(key).finish()).on("data", (part: Buffer) => {
      aheadMax = Math.max(aheadMax, reads.calls.length - takenBytes / VALUE_BYTES);
      takenBytes += part.length;
      parts.push(part);
    });
    const [[trailers]] = await Promise.all([once(stream, "trailers"), once(stream, "end")]);
    return [trailers["grpc-status"], Buffer.concat(parts).includes(Buffer.alloc(VALUE_BYTES, i))];
  });
  expect(await Promise.all(replies)).toEqual(Array(CALLS).fill(["0", true]));
  expect(reads.calls.length).toBe(CALLS);
  expect(aheadMax).toBeLessThan(CALLS / 3);
});

test("a client may cancel some range streams, and read the others from the last one back", async () => {
  const { send } = await start();
  const streams = keys.map((key) => send("RangeStream", range(PAGE)(key).finish()));
  await once(streams[0]!, "response");
  for (const stream of streams.splice(0, CALLS / 2)) stream.resume().close();
  for (const stream of streams.reverse()) {
    expect(Buffer.concat(await stream.toArray()).length).toBeGreaterThan(VALUE_BYTES);
  }
});
