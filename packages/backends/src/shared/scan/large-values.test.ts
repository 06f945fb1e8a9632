import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test, vi } from "vitest";
import { writeOps } from "../../engines/lmdb/commit/write-ops.ts";
import { openEnvironment } from "../../engines/lmdb/environment.ts";
import { FileView } from "../../engines/lmdb/format/file-view.ts";
import { TestStore } from "../../engines/sqlite/test-store.ts";
import { packOps } from "../commit/packed-ops.ts";
import { SCAN_WAITING_BATCHES } from "../limits.ts";
import { BatchMemory } from "./batch-memory.ts";
import { PackedBatch } from "./packed-batch.ts";

/** Several leaves, each with megabytes of values. */
const RECORDS = Array.from({ length: 400 }, (_, i): [Buffer, Buffer] => [
  Buffer.from(revisionKey(i, 0)),
  Buffer.alloc(i % 3 === 0 ? 10 : 100_000 + i, noise(101, i)),
]);

function sqliteView(file: string, put: "put" | "putByStatement") {
  const store = new TestStore(file);
  onTestFinished(() => store.close());
  store[put]("key", RECORDS);
  return store.view();
}

function lmdbView(file: string, values: "plain" | "zstd") {
  const environment = openEnvironment(file);
  onTestFinished(() => environment.root.close());
  const ops = RECORDS.map(([key, value]) => ({ bucket: "key" as const, key, value }));
  const { memory, length } = packOps(ops);
  writeOps(environment, memory.subarray(0, length), { values });
  return new FileView({ file, isVerified: true });
}

const VIEWS = {
  lmdb: (file: string) => lmdbView(file, "plain"),
  "lmdb, compressed into its leaves": (file: string) => lmdbView(file, "zstd"),
  sqlite: (file: string) => sqliteView(file, "put"),
  "sqlite, format version 1": (file: string) => sqliteView(file, "putByStatement"),
};

test.each(Object.entries(VIEWS))("%s: a scan of large values holds few at a time", (_, open) => {
  const directory = scratchDirectory("large");
  const view = open(join(directory, "store"));
  onTestFinished(() => view.close());
  const memory = new BatchMemory();
  const made = vi.spyOn(memory, "take");
  let batches = 0;
  let next = 0;
  for (const records of view.scan("key", {}, memory)) {
    expect(made.mock.calls.length - ++batches).toBeLessThanOrEqual(SCAN_WAITING_BATCHES);
    const { keys, values } = new PackedBatch(records);
    for (const [i, key] of keys.entries()) {
      const wanted = RECORDS[next++]!;
      expect(wanted[0].equals(key) && wanted[1].equals(values[i]!), `record ${next}`).toBe(true);
    }
    // The memory goes to another thread.
    records.bytes.fill(0xff);
  }
  expect(next).toBe(RECORDS.length);
});
