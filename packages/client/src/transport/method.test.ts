import { encodeMessage, etcdserverpb, mvccpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { method } from "./method.ts";

const kv = mvccpb.KeyValue.fromPartial({ key: Buffer.from("flag") });
const { KVDefinition, WatchDefinition } = etcdserverpb;

test("an empty value is a Buffer, also in a nested transaction", () => {
  const range = { response: { $case: "responseRange", value: { kvs: [kv] } } } as const;
  const nested = { response: { $case: "responseTxn", value: { responses: [range] } } } as const;
  const sent = etcdserverpb.TxnResponse.fromPartial({ responses: [nested] } as never);
  const bytes = Buffer.from(encodeMessage(etcdserverpb.TxnResponse, sent));
  const received = method(KVDefinition, KVDefinition.methods.txn).deserialize(bytes);
  expect(JSON.stringify(received, (_, field) => (typeof field === "bigint" ? 0 : field))).toContain(
    '"value":{"type":"Buffer","data":[]}',
  );
});

test("so are the values of a watch event", () => {
  const sent = etcdserverpb.WatchResponse.fromPartial({ events: [{ kv, prevKv: kv }] });
  const bytes = Buffer.from(encodeMessage(etcdserverpb.WatchResponse, sent));
  const [event] = method(WatchDefinition, WatchDefinition.methods.watch).deserialize(bytes).events;
  expect([event!.kv!.value, event!.prevKv!.value].map(Buffer.isBuffer)).toEqual([true, true]);
});
