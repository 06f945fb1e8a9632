import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { afterEach, describe, expect, test } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import { createMemoryEngine } from "../../engines/memory/engine.ts";
import type { Backend, Op, View } from "../../port/port.ts";
import { ChunkMemory } from "../boltfile/chunk-memory.ts";
import { readBlocks } from "./read-blocks.ts";
import { recordStream } from "./record-stream.ts";
import { bytesOf, sourceOf } from "./test-stream.ts";
import { writeBlocks } from "./write-blocks.ts";

const stores: Backend[] = [];

afterEach(async () => {
  for (const store of stores.splice(0)) await store.close();
});

/** Small records and large ones, which can be compressed and can't, in several buckets. */
const OPS = Array.from({ length: 3_000 }, (_, i): Op => {
  const bytes = i === 1_500 ? 2_500_000 : i % 700;
  const value = i % 3 === 0 ? noise(bytes, i) : Buffer.alloc(bytes, `${i}`);
  return { bucket: i % 50 === 0 ? "lease" : "key", key: revisionKey(i, 0), value };
});

async function filled(engine: string): Promise<Backend> {
  const directory = scratchDirectory("records");
  const chosen = engine === "memory" ? createMemoryEngine() : await loadEngine(engine);
  const store = await chosen.open({ directory });
  stores.push(store);
  await store.commit(OPS);
  return store;
}

const streamOf = (view: View): Promise<Buffer> => bytesOf(recordStream(view));

/** What comes out, as text; throws what reading throws. */
async function recordsOf(bytes: Buffer): Promise<string[]> {
  const records: string[] = [];
  for await (const { bucket, keys, values } of readBlocks(sourceOf(bytes))) {
    keys.forEach((key, i) => void records.push(textOf(bucket, key, values[i]!)));
  }
  return records;
}

function textOf(bucket: string, key: Uint8Array, value: Uint8Array): string {
  return `${bucket} ${Buffer.from(key).toString("hex")} ${Buffer.from(value).toString("base64")}`;
}

const EXPECTED = [...OPS]
  .sort((left, right) => (left.bucket < right.bucket ? -1 : left.bucket > right.bucket ? 1 : 0))
  .map(({ bucket, key, value }) => textOf(bucket, key, value!));

describe.each(["memory", "lmdb", "leveldb", "sqlite"])("the records of %s", (engine) => {
  test("arrive as they are, in fewer bytes, and the same from each engine", async () => {
    const view = await (await filled(engine)).view();
    const bytes = await streamOf(view);
    await view.close();
    expect(await recordsOf(bytes)).toEqual(EXPECTED);
    const stored = OPS.reduce((sum, { key, value }) => sum + key.length + value!.length, 0);
    expect(bytes.length).toBeLessThan(0.9 * stored);
  });
});

test("a stream that was changed, truncated or reordered is refused", async () => {
  const view = await (await filled("memory")).view();
  const bytes = await streamOf(view);
  await view.close();
  for (const at of [0, 5, 9, 12, 17, 25, bytes.length >> 1, bytes.length - 20, bytes.length - 1]) {
    const changed = Buffer.from(bytes);
    changed[at]! ^= 1;
    await expect(recordsOf(changed), `bit at ${at}`).rejects.toThrow();
  }
  await expect(recordsOf(bytes.subarray(0, -1))).rejects.toThrow("unexpected EOF");
  await expect(recordsOf(Buffer.concat([bytes, bytes]))).rejects.toThrow("more than expected");
  const firstBytes = 20 + bytes.readUInt32LE(0);
  await expect(recordsOf(bytes.subarray(firstBytes))).rejects.toMatchObject({ code: "FORMAT" });
});

test("values that compress to almost nothing don't hold chunks back", async () => {
  let batches = 0;
  const value = Buffer.alloc(1 << 20);
  async function* scan(bucket: string) {
    if (bucket !== "key") return;
    for (; batches < 200; batches++) yield { keys: [revisionKey(batches, 0)], values: [value] };
  }
  const leftAt = [0];
  for await (const _ of writeBlocks({ scan }, new ChunkMemory(), "zstd")) leftAt.push(batches);
  expect(Math.max(...leftAt.slice(1).map((at, i) => at - leftAt[i]!))).toBeLessThanOrEqual(64);
});
