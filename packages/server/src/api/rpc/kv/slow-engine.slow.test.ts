import { once } from "node:events";
import { etcdserverpb } from "@kvorum/api";
import { expect, onTestFinished, test } from "vitest";
import { startCrampedMember } from "../testing/cramped-member.ts";

const { RangeRequest, TxnRequest } = etcdserverpb;
const KEYS = 2_000;
const keyOf = (i: number) => Buffer.from(`k${10_000 + i}`);
const range = (i: number, options: Partial<etcdserverpb.RangeRequest> = {}) =>
  RangeRequest.fromPartial({ key: keyOf(i), ...options });
const encoded = (request: etcdserverpb.RangeRequest) => RangeRequest.encode(request).finish();
const inTxn = (value: etcdserverpb.RangeRequest) =>
  TxnRequest.encode(
    TxnRequest.fromPartial({ success: [{ request: { $case: "requestRange", value } }] }),
  ).finish();

const LOADS: readonly (readonly [string, string, number, (i: number) => Uint8Array])[] = [
  ["gets", "Range", KEYS, (i) => encoded(range(i))],
  ["serializable gets", "Range", KEYS, (i) => encoded(range(i, { serializable: true }))],
  ["gets in transactions", "Txn", KEYS, (i) => inTxn(range(i))],
  ["lists", "Range", 20, (i) => encoded(range(i, { rangeEnd: keyOf(i + 200) }))],
];

test("an engine whose get takes 1 ms never holds up the event loop for a third of an election timeout", async () => {
  const keys = Array.from({ length: KEYS }, (_, i) => keyOf(i));
  const { send, reads } = await startCrampedMember(keys, 100);
  // Each read of the engine moves the member's clock, so a turn's reads are its milliseconds.
  // Not a spy, which would record millions of calls.
  const now = performance.now.bind(performance);
  performance.now = () => now() + reads();
  onTestFinished(() => void Reflect.deleteProperty(performance, "now"));
  let [readsBefore, readsPerTurnMax] = [0, 0];
  let next = setImmediate(function turn() {
    readsPerTurnMax = Math.max(readsPerTurnMax, reads() - readsBefore);
    readsBefore = reads();
    next = setImmediate(turn);
  });
  onTestFinished(() => clearImmediate(next));
  for (const [name, method, count, message] of LOADS) {
    const readsAtStart = reads();
    readsPerTurnMax = 0;
    const calls = Array.from({ length: count }, async (_, i) => {
      const [trailers] = await once(send(method, message(i)).resume(), "trailers");
      return trailers["grpc-status"];
    });
    expect(new Set(await Promise.all(calls)), name).toEqual(new Set(["0"]));
    expect(reads() - readsAtStart, name).toBeGreaterThan(KEYS * 0.9);
    expect.soft(readsPerTurnMax, name).toBeLessThan(333);
  }
});
