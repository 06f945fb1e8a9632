import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise } from "@kvorum/conformance";
import { expect, test } from "vitest";
import { BatchMemory } from "../../../shared/scan/batch-memory.ts";
import { PackedBatch } from "../../../shared/scan/packed-batch.ts";
import { engine } from "../engine.ts";
import { HEAD_BYTES, storedKey } from "../key-codec.ts";
import { FileView } from "./file-view.ts";

const directory = scratchDirectory("lmdb-view");
const file = join(directory, "data.000001.mdb");

test("a long key whose head is damaged where it is stored is found", async () => {
  const key = noise(2 * HEAD_BYTES, 1);
  const store = await engine.open({ directory });
  await store.commit([{ bucket: "lease", key, value: noise(20, 2) }]);
  await store.close();
  expect(keysOf("lease")).toEqual([digest(key)]);
  const bytes = readFileSync(file);
  const at = bytes.indexOf(storedKey(key));
  bytes[at + HEAD_BYTES - 1]! ^= 1;
  writeFileSync(file, bytes);
  expect(() => keysOf("lease")).toThrow(/record .* of bucket "lease" is corrupt/);
});

function keysOf(bucket: "lease"): string[] {
  const view = new FileView({ file, isVerified: true });
  try {
    const batches = [...view.scan(bucket, {}, new BatchMemory())];
    return batches.flatMap((batch) => new PackedBatch(batch).keys.map(digest));
  } finally {
    view.close();
  }
}

function digest(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
