import assert from "node:assert/strict";
import type { DefinedEngine } from "@kvorum/backends";
import { BUCKETS, type Engine, type Op } from "@kvorum/backends";
import { type ConformanceContext, collectNow, Violation } from "../context.ts";
import { assertBytes, assertRecords, textRecord } from "./assertions.ts";

const RECORD = { bucket: "meta", key: Buffer.from("conformance"), value: Buffer.of(1) } as const;
const DELETION: Op = { ...RECORD, value: undefined };

export function testNewStore(context: ConformanceContext): void {
  context.testStore("a new store is empty and has all buckets", async (store) => {
    for (const bucket of BUCKETS) {
      assert.equal(store.get(bucket, Buffer.of(1)), undefined);
      assertRecords(await collectNow(store, bucket), []);
    }
  });

  context.testStore("capabilities of the store are those of the engine", async (store) => {
    assert.deepEqual(store.capabilities, (await context.engine()).capabilities);
  });

  context.test("two directories are two stores", async (engine, directory) => {
    const first = await engine.open({ directory });
    await first.commit([RECORD]);
    try {
      // The context's wrapper of `open` fails if the second store has the first one's record.
      await engine.open({ directory: `${directory}-second` });
    } finally {
      await first.commit([DELETION]);
    }
  });
}

export function testFirstCommit(context: ConformanceContext): void {
  context.test("a first commit is seen by get and by a scan", async (engine, directory) => {
    const store = await engine.open({ directory });
    await store.commit([RECORD]);
    const value = store.get(RECORD.bucket, RECORD.key);
    const records = await collectNow(store, RECORD.bucket);
    const hasModule = (engine as Partial<DefinedEngine>).definition?.module !== undefined;
    if (hasModule && (value === undefined || records.length === 0)) {
      const seen =
        "a commit is invisible to reads. The engine sets `module`, so its store is opened twice, " +
        "and a worker thread writes";
      throw new Violation(seen, { likelyCause: staleCauseOf(engine) });
    }
    assertBytes(value, RECORD.value);
    assertRecords(records, [textRecord(RECORD)]);
  });
}

/** The likely cause when a read misses a commit that has already resolved. */
export function staleCauseOf(engine: Engine): string {
  if ((engine as Partial<DefinedEngine>).definition?.module === undefined) {
    return "the write resolves too early, or get reads from an old read transaction or cache";
  }
  return (
    "this thread reads from an old read transaction, cache or index, which `afterWrite` must " +
    "renew. If it can't, remove `module` and make `write` asynchronous"
  );
}
