import { once } from "node:events";
import { etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { startCrampedMember } from "../testing/cramped-member.ts";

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
  const { send, reads } = await startCrampedMember(keys, VALUE_BYTES);
  let [takenBytes, aheadMax] = [0, 0];
  const responses = keys.map(async (key, i) => {
    const parts: Buffer[] = [];
    const stream = send(method, encode(key).finish()).on("data", (part: Buffer) => {
      aheadMax = Math.max(aheadMax, reads() - takenBytes / VALUE_BYTES);
      takenBytes += part.length;
      parts.push(part);
    });
    const [[trailers]] = await Promise.all([once(stream, "trailers"), once(stream, "end")]);
    return [trailers["grpc-status"], Buffer.concat(parts).includes(Buffer.alloc(VALUE_BYTES, i))];
  });
  expect(await Promise.all(responses)).toEqual(Array(CALLS).fill(["0", true]));
  expect(reads()).toBe(CALLS);
  expect(aheadMax).toBeLessThan(CALLS / 3);
});

test("a client may cancel some range streams, and read the others from the last one back", async () => {
  const { send } = await startCrampedMember(keys, VALUE_BYTES);
  const streams = keys.map((key) => send("RangeStream", range(PAGE)(key).finish()));
  await once(streams[0]!, "response");
  for (const stream of streams.splice(0, CALLS / 2)) stream.resume().close();
  for (const stream of streams.reverse()) {
    expect(Buffer.concat(await stream.toArray()).length).toBeGreaterThan(VALUE_BYTES);
  }
});
