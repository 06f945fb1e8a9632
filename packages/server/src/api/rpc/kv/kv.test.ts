import { apiError, etcdserverpb } from "@kvorum/api";
import type { StreamCall, UnaryCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import type { ReadOwner } from "../../../replication/consensus/read-index.ts";
import { KvService, type KvServiceOptions } from "./kv.ts";

const { PutRequest, RangeRequest, TxnRequest } = etcdserverpb;
const KEY = { key: Buffer.from("a") };
const RANGE = { ...KEY, rangeEnd: Buffer.from("z") };

const range = (value: object) => RangeRequest.encode(RangeRequest.fromPartial(value)).finish();
const op = (value: object) => ({ request: { $case: "requestRange", value } }) as const;
const MIXED = { success: [op({ ...KEY, serializable: true })], failure: [op(KEY)] };

test.each([
  ["a key", "Range", range(KEY)],
  ["a range", "Range", range({ ...RANGE, limit: 1 })],
  ["a stream", "RangeStream", range(RANGE)],
  ["a transaction", "Txn", TxnRequest.encode(TxnRequest.fromPartial(MIXED)).finish()],
])("without a quorum, %s that is not serializable is not read", (_what, name, request) => {
  // There is no store to read from.
  const service = new KvService({
    txnOpsMax: 128,
    quota: { allows: () => true },
    reads: { wait: (owner: ReadOwner) => owner.failed(apiError("timeout")) },
  } as unknown as KvServiceOptions);
  const method = new Map(service.methods()).get(`/etcdserverpb.KV/${name}`)!;
  const failures: string[] = [];
  const fail = (_code: number, text: string) => failures.push(text);
  const call = { fail } as unknown as UnaryCall & StreamCall;
  if (method.kind === "unary") method.handle(call, Buffer.from(request));
  else method.open(call);
  call.onMessage?.(Buffer.from(request));
  expect(failures).toEqual(["etcdserver: request timed out"]);
});

test("a write above the quota is refused only once the alarm is up", () => {
  const waiting: (() => void)[] = [];
  const service = new KvService({
    quota: { allows: () => false },
    onQuotaExceeded: (refuse: () => void) => waiting.push(refuse),
  } as unknown as KvServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.KV/Put")!;
  const failures: string[] = [];
  const call = { fail: (_code: number, text: string) => failures.push(text) };
  const request = PutRequest.encode(PutRequest.fromPartial(KEY)).finish();
  if (method.kind === "unary") method.handle(call as unknown as UnaryCall, Buffer.from(request));
  expect(failures).toEqual([]);
  for (const refuse of waiting) refuse();
  expect(failures).toEqual(["etcdserver: mvcc: database space exceeded"]);
});
