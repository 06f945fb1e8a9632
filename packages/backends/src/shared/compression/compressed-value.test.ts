import { noise, revisionKey } from "@kvorum/conformance";
import { describe, expect, test } from "vitest";
import type { Bucket } from "../../port/port.ts";
import { BUCKET_IDS } from "../checksum/bucket-id.ts";
import { CheckedBuilder } from "../checksum/checked-builder.ts";
import { compressSealed, unseal, unsealCopy, writeSealed } from "../checksum/record-checksum.ts";
import { COMPRESSED_VALUE_BYTES } from "../limits.ts";
import { PackedBatch } from "../scan/packed-batch.ts";
import { textOf } from "./test-values.ts";

const KEY = revisionKey(7, 0);
const PLACE = { bucket: "key", file: "the-file" } as const;

function storedOf(value: Buffer, key = KEY, bucket: Bucket = "key"): Buffer {
  const sealed = Buffer.alloc(value.length + 4);
  writeSealed(sealed, 0, { bucket, key, value });
  return compressSealed(BUCKET_IDS[bucket], key, sealed);
}

function scanned(add: (builder: CheckedBuilder) => void): Uint8Array {
  const builder = new CheckedBuilder(PLACE);
  add(builder);
  return new PackedBatch(builder.take()).values[0]!;
}

const READERS: Record<string, (key: Buffer, stored: Buffer) => Uint8Array> = {
  unseal: (key, stored) => unseal({ ...PLACE, key, stored }),
  unsealCopy: (key, stored) => unsealCopy({ ...PLACE, key, stored }),
  addJoined(key, stored) {
    const record = Buffer.concat([key, stored]);
    return scanned((builder) => builder.addJoined(record, 0, key.length, record.length - 4));
  },
  addStored(key, values) {
    const prefixed = { key: Buffer.concat([Buffer.of(6), key]), keyLength: 1 + key.length };
    const record = { ...prefixed, values, valueStart: 0, valueEnd: values.length };
    return scanned((builder) => builder.addStored(record));
  },
};

test("values stay plain where compression does not apply or pay", () => {
  const { least, most } = COMPRESSED_VALUE_BYTES;
  expect(storedOf(Buffer.alloc(least)).length).toBeLessThan(50);
  for (const value of [Buffer.alloc(least - 1), Buffer.alloc(most + 1), noise(5_000, 1)]) {
    expect(storedOf(value).subarray(0, -4).equals(value)).toBe(true);
  }
  expect(storedOf(Buffer.alloc(1_000), KEY, "authRoles")).toHaveLength(1_004);
  expect(storedOf(Buffer.alloc(1_000), Buffer.alloc(2_000, 1))).toHaveLength(1_004);
});

describe.each(Object.entries(READERS))("%s", (_, read) => {
  const value = textOf(600, 1);
  const stored = storedOf(value);

  test("gives the value of a frame, under its own key alone", () => {
    expect(stored.length).toBeLessThan(500);
    expect(value.equals(read(KEY, stored))).toBe(true);
    expect(() => read(revisionKey(8, 0), stored)).toThrow(/the-file: the record .* is corrupt/);
  });

  test("gives a value that is itself a frame as it is", () => {
    const frame = stored.subarray(0, -4);
    expect(storedOf(frame)).toHaveLength(stored.length);
    expect(frame.equals(read(KEY, storedOf(frame)))).toBe(true);
  });

  test("never gives other bytes for a flipped bit", () => {
    const outcomes = new Set<unknown>();
    for (let bit = 0; bit < 8 * stored.length; bit++) {
      const damaged = Buffer.from(stored);
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      try {
        if (!value.equals(read(KEY, damaged))) outcomes.add(`other bytes for bit ${bit}`);
      } catch (error) {
        outcomes.add((error as { code?: string }).code);
      }
    }
    expect([...outcomes]).toEqual(["CORRUPT"]);
  });
});
