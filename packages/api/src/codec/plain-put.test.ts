import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { PutRequest } from "../gen/rpc.ts";
import { plainPutBytes } from "./plain-put.ts";
import { damaged } from "./testing/damage.ts";
import { decodePutWrite } from "./writes.ts";

const seed = testSeed();

const encode = (request: Partial<PutRequest>): Buffer =>
  Buffer.from(PutRequest.encode(PutRequest.create(request)).finish());
const key = Buffer.from("some key");
const value = Buffer.from("some value");

test("recognizes a put of only a key and a value", () => {
  for (const keyBytes of [1, 2, 127, 128, 129, 5_000, 16_383]) {
    for (const valueBytes of [1, 2, 127, 128, 129, 5_000, 16_383]) {
      const message = encode({
        key: Buffer.alloc(keyBytes),
        value: Buffer.alloc(valueBytes, 0x12),
      });
      expect(plainPutBytes(message)).toBe(keyBytes + valueBytes);
    }
  }
});

test("leaves every other message to the decoder", () => {
  const others: Partial<PutRequest>[] = [
    {},
    { key },
    { value },
    { key, value, lease: 1n },
    { key, value, prevKv: true },
    { key, value, ignoreValue: true },
    { key, value, ignoreLease: true },
    { key: Buffer.alloc(16_384), value },
    { key, value: Buffer.alloc(16_384) },
  ];
  for (const request of others) expect(plainPutBytes(encode(request))).toBe(0);
  const whole = encode({ key, value });
  expect(plainPutBytes(Buffer.concat([whole, whole]))).toBe(0);
  for (let end = 0; end < whole.length; end++) {
    expect(plainPutBytes(whole.subarray(0, end))).toBe(0);
  }
  expect(plainPutBytes(Buffer.from([0x12, 1, 1, 0x0a, 1, 1]))).toBe(0);
});

test("agrees with the decoder on corrupt bytes, or leaves them to it", () => {
  const prng = createPrng(seed);
  const bytes = () => Buffer.alloc([1, 2, 9, 127, 128, 300][prng.below(6)]!, prng.below(256));
  const wrong: string[] = [];
  let found = 0;
  for (let i = 0; i < 20_000; i++) {
    const message = damaged(encode({ key: bytes(), value: bytes() }), prng);
    const counted = plainPutBytes(message);
    if (counted === 0) continue;
    found++;
    const { key, value, ...rest } = decodePutWrite(message).request;
    const isPlain =
      key.length > 0 && value.length > 0 && Object.values(rest).every((field) => !field);
    if (!isPlain || key.length + value.length !== counted) wrong.push(message.toString("hex"));
  }
  expect(wrong).toEqual([]);
  expect(found).toBeGreaterThan(5_000);
});
