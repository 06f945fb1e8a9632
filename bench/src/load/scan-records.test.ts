import { etcdserverpb, mvccpb } from "@kvorum/api";
import { expect, it } from "vitest";
import { scanEvent, scanRange } from "./scan-records.ts";

const FULL = {
  key: Buffer.from("k"),
  createRevision: 2,
  modRevision: 10 ** 14,
  version: 300,
  value: Buffer.alloc(200, 7),
  lease: -(2n ** 62n) - 1n,
};
const BARE = { ...FULL, createRevision: 0, version: 0, value: Buffer.alloc(0), lease: 0n };

it("reads every field of an event", () => {
  const event = { type: mvccpb.Event_EventType.DELETE, kv: BARE, prevKv: FULL };
  const bytes = Buffer.concat([Buffer.of(9), mvccpb.Event.encode(event).finish(), Buffer.of(9)]);
  expect(scanEvent(bytes, 1, bytes.length - 1)).toEqual(event);
});

it("reads every field of a range", () => {
  const { RangeResponse } = etcdserverpb;
  const range = { kvs: [FULL, BARE], more: true, count: 1000 };
  const response = RangeResponse.fromPartial({ header: { revision: 7 }, ...range });
  expect(scanRange(Buffer.from(RangeResponse.encode(response).finish()))).toEqual({
    revision: 7,
    ...range,
  });
});
