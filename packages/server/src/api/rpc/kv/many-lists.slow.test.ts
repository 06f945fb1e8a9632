import { once } from "node:events";
import { etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { startCrampedMember } from "../testing/cramped-member.ts";

const { RangeRequest, TxnRequest } = etcdserverpb;
const [KEYS, VALUE_BYTES, LISTS] = [300, 20_000, 24];
const value = RangeRequest.fromPartial({ key: Buffer.from("k"), rangeEnd: Buffer.from("l") });
const success = [{ request: { $case: "requestRange", value } } as const];

test.each([
  ["Range", RangeRequest.encode(value).finish()],
  ["RangeStream", RangeRequest.encode(value).finish()],
  ["Txn", TxnRequest.encode(TxnRequest.fromPartial({ success })).finish()],
])(
  "while many responses wait, a %s is read little ahead of its client",
  async (method, message) => {
    const keys = Array.from({ length: KEYS }, (_, i) => `k${i}`);
    const { send, reads } = await startCrampedMember(keys, VALUE_BYTES);
    let [takenBytes, aheadBytesMax] = [0, 0];
    const take = (part: Buffer): void => {
      aheadBytesMax = Math.max(aheadBytesMax, reads() * VALUE_BYTES - takenBytes);
      takenBytes += part.length;
    };
    const lists = Array.from({ length: LISTS }, async () => {
      const stream = send(method, message).on("data", take);
      const [[trailers]] = await Promise.all([once(stream, "trailers"), once(stream, "end")]);
      return trailers["grpc-status"];
    });
    expect(await Promise.all(lists)).toEqual(Array(LISTS).fill("0"));
    expect([reads(), Math.floor(takenBytes / LISTS / VALUE_BYTES)]).toEqual([LISTS * KEYS, KEYS]);
    expect(aheadBytesMax).toBeLessThan(LISTS * 300_000);
  },
);
