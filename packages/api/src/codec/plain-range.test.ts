import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { RangeRequest } from "../gen/rpc.ts";
import {
  isPlainRangeSerializable,
  PLAIN_RANGE_KEY_START,
  plainRangeKeyEnd,
} from "./plain-range.ts";
import { decodeRangeRequest } from "./requests.ts";
import { damaged } from "./testing/damage.ts";

const seed = testSeed();

const encode = (request: Partial<RangeRequest>): Buffer =>
  Buffer.from(RangeRequest.encode(RangeRequest.create(request)).finish());
const key = Buffer.from("some key");

test.each([0, 1, 0x38, 127])("knows a key with a limit of %i, serializable or not", (limit) => {
  for (const serializable of [false, true]) {
    for (const bytes of [key, Buffer.alloc(1), Buffer.alloc(127, 0x38)]) {
      const message = encode({ key: bytes, limit, serializable });
      const end = plainRangeKeyEnd(message);
      expect(message.subarray(PLAIN_RANGE_KEY_START, end)).toEqual(bytes);
      expect(isPlainRangeSerializable(message, end)).toBe(serializable);
    }
  }
});

test("leaves every other message to the decoder", () => {
  const others: Partial<RangeRequest>[] = [
    { key: Buffer.alloc(128) },
    { key, rangeEnd: Buffer.from("z") },
    { limit: 128 },
    { limit: -1 },
    { revision: 1 },
    { sortOrder: 1 },
    { sortTarget: 1 },
    { keysOnly: true },
    { countOnly: true },
    { minModRevision: 1 },
    { maxCreateRevision: 1 },
  ].map((request) => ("key" in request ? request : { ...request, key }));
  for (const request of others) {
    expect(plainRangeKeyEnd(encode(request))).toBe(0);
    expect(plainRangeKeyEnd(encode({ ...request, serializable: true }))).toBe(0);
  }
  expect(plainRangeKeyEnd(Buffer.from([0x0a, 5, 1, 2]))).toBe(0);
  expect(plainRangeKeyEnd(Buffer.from([0x0a, 0, 0x38, 1]))).toBe(0);
  expect(plainRangeKeyEnd(Buffer.from([0x0a, 1, 0x61, 0x38]))).toBe(0);
  expect(plainRangeKeyEnd(Buffer.from([0x0a, 1, 0x61, 0x38, 2]))).toBe(0);
  expect(decodeRangeRequest(Buffer.from([0x0a, 1, 0x61, 0x38, 0])).serializable).toBe(false);
});

test("agrees with the decoder on corrupt bytes, or leaves them to it", () => {
  const prng = createPrng(seed);
  const wrong: string[] = [];
  let found = 0;
  for (let i = 0; i < 20_000; i++) {
    const bytes = Buffer.alloc([1, 2, 9, 127][prng.below(4)]!, prng.below(256));
    const request = { key: bytes, limit: prng.below(2), serializable: prng.below(2) === 0 };
    const message = damaged(encode(request), prng);
    const end = plainRangeKeyEnd(message);
    if (end === 0) continue;
    found++;
    const { key: read, serializable, rangeEnd, limit, ...rest } = decodeRangeRequest(message);
    const isPlain =
      rangeEnd.length === 0 && limit >= 0 && Object.values(rest).every((field) => !field);
    const isSame =
      message.subarray(PLAIN_RANGE_KEY_START, end).equals(read) &&
      serializable === isPlainRangeSerializable(message, end);
    if (!isPlain || !isSame) wrong.push(message.toString("hex"));
  }
  expect(wrong).toEqual([]);
  expect(found).toBeGreaterThan(5_000);
});
