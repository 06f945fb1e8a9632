import { expect, test } from "vitest";
import { LeaseInternalResponse } from "../gen/lease.ts";
import { decodeInternalTimeToLive, encodeInternalTimeToLive, keysOfChunk } from "./lease-keys.ts";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

function encoded(count: number) {
  const keys = Array.from({ length: count }, (_, at) => new Uint8Array(1 + (at % 300)).fill(at));
  const message = LeaseInternalResponse.fromPartial({
    LeaseTimeToLiveResponse: { header: {}, ID: -5n, TTL: 42, grantedTTL: 60, keys },
  });
  return { keys, bytes: LeaseInternalResponse.encode(message).finish() };
}

test.each([0, 1, 1_000])(
  "a response with %i keys is split and joined without a change",
  (count) => {
    const { keys, bytes } = encoded(count);
    const { response, keyChunks } = decodeInternalTimeToLive(bytes);
    expect(response).toMatchObject({ ID: -5n, TTL: 42, grantedTTL: 60 });
    expect(keyChunks.flatMap(keysOfChunk).map(hex)).toEqual(keys.map(hex));
    expect(keyChunks.filter(({ length }) => length > 9_000)).toEqual([]);
    expect(Buffer.concat(encodeInternalTimeToLive(response, keyChunks)).equals(bytes)).toBe(true);
  },
);

test("a key that reaches beyond the message is refused", () => {
  const { bytes } = encoded(2);
  bytes[bytes.length - 3]!++;
  expect(() => decodeInternalTimeToLive(bytes)).toThrow("beyond the message's end");
});
