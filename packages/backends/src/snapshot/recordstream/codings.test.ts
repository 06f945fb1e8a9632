import { brotliCompressSync, constants } from "node:zlib";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import type { Coding } from "../../port/packed-formats.ts";
import type { Op } from "../../port/port.ts";
import { codecOf, decoderWith } from "./codings.ts";
import { readBlocks } from "./read-blocks.ts";
import { recordStream } from "./record-stream.ts";
import { bytesOf, sourceOf } from "./test-stream.ts";

/** A block each: a large one, one that can't be compressed, and a small one. */
const VALUES = [Buffer.alloc(2_000_000, "pod"), noise(2_000_000, 1), Buffer.alloc(500, "node")];
const OPS = VALUES.map((value, i): Op => ({ bucket: "key", key: revisionKey(i, 0), value }));

async function streamOf(engine: string, coding: Coding): Promise<Buffer> {
  const directory = scratchDirectory("codings");
  const store = await (await loadEngine(engine)).open({ directory });
  try {
    await store.commit(OPS);
    return await bytesOf(recordStream(await store.view(), coding));
  } finally {
    await store.close();
  }
}

// The number in a block's header.
test.each([
  ["memory", "zstd", 2],
  ["lmdb", "zstd", 2],
] as const)(
  "the records of %s arrive as they are when %s is asked for",
  async (engine, coding, id) => {
    const bytes = await streamOf(engine, coding);
    expect(bytes[13]).toBe(id);
    const arrived: Buffer[] = [];
    for await (const { values, packed } of readBlocks(sourceOf(bytes))) {
      arrived.push(...values.map((value) => Buffer.from(value)));
      packed!.recycle?.();
    }
    expect(arrived.map((value, i) => value.equals(VALUES[i]!))).toEqual([true, true, true]);
  },
);

test("a block that is freed gives up its memory, and no other", async () => {
  const bytes = await streamOf("memory", "zstd");
  expect(bytes[13]).toBe(2);
  const left: number[] = [];
  for await (const { values, packed } of readBlocks(sourceOf(bytes))) {
    packed!.recycle?.();
    left.push(values[0]!.length);
  }
  // The second lies in the memory of the stream, the third in Node's pool.
  expect(left).toEqual([0, 2_000_000, 500]);
});

test.each([
  [
    "Brotli",
    1,
    (content: Buffer) =>
      brotliCompressSync(content, { params: { [constants.BROTLI_PARAM_QUALITY]: 0 } }),
  ],
  ["zstd", 2, codecOf("zstd")!.compress],
])("%s allocates by the content, not by its claimed length", async (_, id, compress) => {
  const content = Buffer.alloc(40_000_000, "pod");
  const payload = compress(content);
  const allocate = vi.spyOn(Buffer, "allocUnsafe");
  onTestFinished(() => allocate.mockRestore());
  expect((await decoderWith(id)!.decompress(payload, 2 ** 30)).equals(content)).toBe(true);
  const largest = Math.max(...allocate.mock.calls.map(([bytes]) => bytes));
  expect(largest).toBeGreaterThan(0);
  expect(largest).toBeLessThanOrEqual(content.length);
});
