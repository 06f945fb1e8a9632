import { scratchDirectory } from "@kvorum/base/testing";
import { assertRecords, collectNow, Model, noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import type { FastEngine } from "../../port/fast-paths.ts";
import type { Coding } from "../../port/packed-formats.ts";
import type { Op } from "../../port/port.ts";
import { BUCKET_IDS } from "../../shared/checksum/bucket-id.ts";
import {
  CHECKSUM_BYTES,
  compressSealed,
  writeSealed,
} from "../../shared/checksum/record-checksum.ts";
import { packOps, unpackOps } from "../../shared/commit/packed-ops.ts";
import { textOf } from "../../shared/compression/test-values.ts";
import { readBlocks } from "./read-blocks.ts";
import { recordStream } from "./record-stream.ts";
import { bytesOf, sourceOf } from "./test-stream.ts";
import { Unsealer } from "./unsealer.ts";

const put = (main: number, value: Buffer) =>
  ({ bucket: "key", key: revisionKey(main, 0), value }) as const;

function storedOf(op: ReturnType<typeof put>): Buffer {
  const sealed = Buffer.alloc(op.value.length + CHECKSUM_BYTES);
  writeSealed(sealed, 0, op);
  return compressSealed(BUCKET_IDS.key, op.key, sealed);
}

const TEXT = put(1, textOf(900, 1));
const TEXTS = 600;
const OPS: Op[] = [
  ...Array.from({ length: TEXTS }, (_, i) => put(2 * i, textOf(i === 300 ? 2e6 : 400 + 20 * i, i))),
  put(1, Buffer.alloc(0)),
  put(3, noise(5_000, 1)),
  put(5, storedOf(TEXT)),
  { bucket: "key", key: Buffer.alloc(2_000, 1), value: TEXT.value },
  { ...TEXT, bucket: "lease" },
];

function newPlace(): { readonly directory: string } {
  const directory = scratchDirectory("sealed");
  return { directory };
}

async function streamOf(backend: string, coding: Coding, ops = OPS): Promise<Buffer> {
  const store = await (await loadEngine(backend)).open(newPlace());
  onTestFinished(() => store.close());
  await store.commit(ops);
  return bytesOf(recordStream(await store.view(), coding));
}

test.each([
  ["lmdb", "sqlite"],
  ["sqlite", "leveldb"],
  ["leveldb", "lmdb"],
])("the frames of %s fill a store of %s", async (from, to) => {
  const stream = await streamOf(`${from}?values=zstd`, "zstd+sealed");
  const engine: FastEngine = await loadEngine(`${to}?values=zstd`);
  const place = newPlace();
  const filling = await engine.openToFill!(place);
  const [expected, arrived] = [new Model(), new Model()];
  expected.apply(OPS);
  let frames = 0;
  for await (const { bucket, keys, values, compressed, packed } of readBlocks(sourceOf(stream))) {
    const ops = keys.map((key, i) => ({
      bucket,
      key,
      value: values[i],
      compressed: compressed?.[i],
    }));
    frames += ops.filter((op) => op.compressed).length;
    arrived.apply(ops);
    await filling.commit(ops);
    packed!.recycle?.();
  }
  await filling.close();
  expect(frames).toBe(TEXTS);
  const store = await engine.open(place);
  onTestFinished(() => store.close());
  for (const bucket of ["key", "lease"] as const) {
    assertRecords(arrived.scan(bucket), expected.scan(bucket));
    assertRecords(await collectNow(store, bucket), expected.scan(bucket));
  }
});

test("plain values, and those for a member that has not asked, go in the usual blocks", async () => {
  const usual = await streamOf("lmdb", "zstd");
  expect(usual.equals(await streamOf("lmdb", "zstd+sealed"))).toBe(true);
  expect(usual.equals(await streamOf("lmdb?values=zstd", "zstd"))).toBe(true);
});

test("tiny frames of long values don't leave the stream silent", async () => {
  const ops = Array.from({ length: 40 }, (_, i) => put(i, Buffer.alloc(2 ** 20)));
  const { length } = await streamOf("lmdb?values=zstd", "zstd+sealed", ops);
  expect(Math.floor(length / 2 ** 20)).toBe(1);
});

test("a frame that comes with a put is stored, not made again", () => {
  const compressed = storedOf(TEXT);
  const ops = [
    { ...TEXT, compressed },
    { ...TEXT, value: undefined },
  ];
  const { memory, length } = packOps(ops);
  const seen: unknown[] = [];
  unpackOps(memory.subarray(0, length), "plain", {
    put: (_, key, sealed) => seen.push([key, sealed]),
    delete: (_, key) => seen.push([key]),
  });
  expect(seen).toEqual([[TEXT.key, compressed], [TEXT.key]]);
});

test("a damaged frame is the fault of the stream, not of the receiver's store", () => {
  const stored = storedOf(TEXT);
  const changed = [0, 200, stored.length - 1].map((at) => stored.with(at, stored[at]! ^ 1));
  for (const value of [...changed, stored.subarray(0, 3), stored.subarray(0, 100)]) {
    expect(() => new Unsealer().unseal({ keys: [TEXT.key], values: [value] })).toThrow(
      expect.objectContaining({ code: "FORMAT" }),
    );
  }
});
