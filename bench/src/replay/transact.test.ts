import { etcdserverpb as pb } from "@kvorum/api";
import { expect, it } from "vitest";
import type { Call, CallConnection } from "../wire/call.ts";
import type { State, Write } from "./expected-store.ts";
import { transact } from "./transact.ts";

function writeOf(key: string, after: Partial<State>): Write {
  const before = { value: Buffer.from("old"), version: 1, lease: 0n, revision: 2 ** 40 };
  return {
    key: { bytes: Buffer.from(key), watchers: 0, first: before, last: before },
    before,
    after: { value: undefined, version: 2, lease: 0n, revision: 0, ...after },
  };
}

/** Runs a transaction against a server that gives `response`. */
function run(writes: readonly Write[], response: object) {
  const bytes = Buffer.from(pb.TxnResponse.encode(pb.TxnResponse.fromPartial(response)).finish());
  let request = Buffer.alloc(0);
  const start = (call: Call): void => {
    request = Buffer.alloc(call.requestBytesMax);
    expect(call.write(request, 0)).toBe(request.length);
    call.onMessage(bytes, 0, bytes.length, {} as CallConnection);
    call.onEnd(0, "", {} as CallConnection);
  };
  return { revision: transact({ start, flushSoon() {} }, writes), request };
}

const header = { revision: 2 ** 40 + 1 };
const PUT = { response: { $case: "responsePut", value: { header } } };
const deleted = (count: number) => ({
  response: { $case: "responseDeleteRange", value: { header, deleted: count } },
});

it("writes the bytes that the generated encoder writes", async () => {
  const [value, lease] = [Buffer.alloc(300, 1), 2n ** 62n + 1n];
  const writes = [
    writeOf("a", { value, lease }),
    writeOf("b", { value: Buffer.alloc(0) }),
    writeOf("c", {}),
  ];
  const responses = [PUT, PUT, deleted(1)];
  const { revision, request } = run(writes, { header, succeeded: true, responses });
  const [a, b, c] = writes.map(({ key }) => key.bytes) as [Buffer, Buffer, Buffer];
  const expected = pb.TxnRequest.fromPartial({
    compare: [{ target: 2, key: a, targetUnion: { $case: "modRevision", value: 2 ** 40 } }],
    success: [
      { request: { $case: "requestPut", value: { key: a, value, lease } } },
      { request: { $case: "requestPut", value: { key: b } } },
      { request: { $case: "requestDeleteRange", value: { key: c } } },
    ],
  });
  expect(request).toEqual(Buffer.from(pb.TxnRequest.encode(expected).finish()));
  expect(await revision).toBe(header.revision);
});

it.each([
  [{ succeeded: false }, "did not succeed"],
  [{ header: undefined }, "no header"],
  [{ header: { revision: 2 ** 40 } }, "differs from its request"],
  [{ responses: [PUT] }, "holds 1 responses"],
  [{ responses: [PUT, deleted(0)] }, "differs from its request"],
  [{ responses: [PUT, PUT] }, "differs from its request"],
  [{ responses: [deleted(1), deleted(1)] }, "differs from its request"],
])("notices a wrong response: %#", async (wrong, fault) => {
  const writes = [writeOf("a", { value: Buffer.from("v") }), writeOf("b", {})];
  const response = { header, succeeded: true, responses: [PUT, deleted(1)], ...wrong };
  await expect(run(writes, response).revision).rejects.toThrow(fault);
});

it("notices a revision that differs from that of the write's event", async () => {
  const writes = [writeOf("a", { value: Buffer.from("v"), revision: header.revision + 1 })];
  const { revision } = run(writes, { header, succeeded: true, responses: [PUT] });
  await expect(revision).rejects.toThrow("differs from its request");
});
