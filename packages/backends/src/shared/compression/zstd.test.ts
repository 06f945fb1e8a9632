import { createHash } from "node:crypto";
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { COMPRESSED_VALUE_BYTES } from "../limits.ts";
import { plainLengthOf } from "./compressed-value.ts";
import { readDictionary } from "./load-zstd.ts";
import { textOf } from "./test-values.ts";
import { Zstd } from "./zstd.ts";

const seed = testSeed();
const dictionary = readDictionary();
const zstd = new Zstd(dictionary);

test("the dictionary is the one that stores of version 3 need", () => {
  expect(createHash("sha256").update(dictionary).digest("hex")).toBe(
    "c7331a0c807eca9b841cb30978e0e6c85c608b257883bb56e08f02c0a74bc366",
  );
});

describe("frames", () => {
  const { least, most } = COMPRESSED_VALUE_BYTES;

  test.each([least, 65_791, 65_792, 600_000, most])(
    "%i bytes agree with Node's own zstd",
    (length) => {
      const text = textOf(length, 1);
      const frame = Buffer.from(zstd.compress(text));
      expect(plainLengthOf(frame)).toBe(length);
      expect(zstdDecompressSync(frame, { dictionary }).equals(text)).toBe(true);
      // Earlier releases wrote such frames where koffi was missing.
      const ofNode = zstdCompressSync(text, { dictionary, pledgedSrcSize: length });
      for (const written of [frame, ofNode]) {
        const value = Buffer.alloc(length);
        expect(zstd.decompress({ frame: written, value })).toBe(true);
        expect(value.equals(text)).toBe(true);
      }
    },
  );

  test("a frame that is cut, or of another length, is refused", () => {
    const frame = Buffer.from(zstd.compress(textOf(1_000, 1)));
    for (const length of [0, 999, 1_001]) {
      expect(zstd.decompress({ frame, value: Buffer.alloc(length) })).toBe(false);
    }
    for (let end = 0; end < frame.length; end++) {
      const cut = { frame: frame.subarray(0, end), value: Buffer.alloc(1_000) };
      expect(zstd.decompress(cut), `cut at ${end}`).toBe(false);
    }
  });

  test(`a damaged frame writes nothing outside its value (KVORUM_SEED=${seed})`, () => {
    const prng = createPrng(seed);
    const whole = Buffer.from(zstd.compress(textOf(2_000, 1)));
    const memory = Buffer.alloc(2_200);
    for (let round = 0; round < 2_000; round++) {
      const frame = Buffer.from(whole);
      frame[prng.below(round % 2 === 0 ? 16 : frame.length)] = prng.below(256);
      expect(plainLengthOf(frame) ?? 0).toBeLessThanOrEqual(most);
      zstd.decompress({ frame, value: memory.subarray(100, 2_100) });
    }
    expect(memory.fill(0, 100, 2_100)).toEqual(Buffer.alloc(2_200));
  });
});

test("a worker goes on after it has freed its contexts, and can be ended amid a call", async () => {
  const built = new URL("./load-zstd.ts", import.meta.url);
  const script = `import("${built}").then(async ({ loadZstd }) => {
    for (let round = 0, zstd = loadZstd(), value = Buffer.alloc(100_000); ; round++) {
      const isRead = zstd.decompress({ frame: zstd.compress(value), value });
      if (round < 3) await new Promise(setImmediate);
      if (round === 3) require("node:worker_threads").parentPort.postMessage(isRead);
    }
  })`;
  for (let round = 0; round < 5; round++) {
    const worker = new Worker(script, { eval: true });
    expect(await once(worker, "message")).toEqual([true]);
    await worker.terminate();
  }
});
