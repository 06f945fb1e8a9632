import assert from "node:assert/strict";
import { BackendError, type DefragmentProgress, type Op } from "@kvorum/backends";
import { type ConformanceContext, collect, collectNow } from "../context.ts";
import {
  assertBytes,
  assertHolds,
  assertRecords,
  assertRefused,
  type TextRecord,
  textRecord,
} from "./assertions.ts";
import { Model, mixedOps, noise, revisionKey } from "./model.ts";

const RECORDS = 5_000;

export function testDefragmentation(context: ConformanceContext): void {
  context.testStore("commits, reads and views go on around a defragmentation", async (store) => {
    const ops: Op[] = [];
    for (let i = 0; i < RECORDS; i++) {
      ops.push({ bucket: "key", key: revisionKey(i, 0), value: noise(500, i) });
    }
    await store.commit(ops);
    await store.commit(ops.slice(0, RECORDS / 2).map((op): Op => ({ ...op, value: undefined })));
    const view = await store.view();
    let running = true;
    const defragmentation = store
      .defragment(() => {})
      .finally(() => {
        running = false;
      });
    let written = 0;
    while (running || written < 20) {
      written++;
      const value = Buffer.from(String(written));
      await store.commit([
        { bucket: "meta", key: Buffer.from("last"), value },
        { bucket: "lease", key: Buffer.from(String(written)), value },
      ]);
      assertBytes(store.get("meta", Buffer.from("last")), value);
    }
    await defragmentation;
    const kept = ops.slice(RECORDS / 2).map(textRecord);
    assertRecords(await collect(view, "key"), kept, "a view from before the defragmentation");
    assertRecords(await collect(view, "meta"), []);
    await view.close();
    for (let i = 1; i <= written; i++) {
      assert.equal(store.get("lease", Buffer.from(String(i)))?.length, String(i).length);
    }
    assertRecords(await collectNow(store, "key"), kept, "a scan after the defragmentation");
  });

  context.test("a defragmentation loses and revives nothing", async (engine, directory) => {
    const model = new Model();
    let store = await engine.open({ directory });
    const verify = async (when: string): Promise<void> => {
      await assertHolds(store, model, `the store ${when}`);
      if (!engine.capabilities.persistent) return;
      await store.close();
      store = await engine.open({ directory });
      await assertHolds(store, model, `the store, reopened ${when}`);
    };
    for (const generation of [1, 2]) await model.commit(store, mixedOps(generation));
    await store.defragment(() => {});
    await verify("after a defragmentation");
    await Promise.all([store.defragment(() => {}), model.commit(store, mixedOps(3))]);
    await verify("after a commit during a defragmentation");
    await store.defragment(() => {});
    await model.commit(store, mixedOps(4));
    await verify("after a defragmentation and a commit");
  });

  context.testStore("what the caller throws ends a defragmentation alone", async (store) => {
    const { ops, expected } = halfDeleted();
    await store.commit(ops);
    let calls = 0;
    const defragmentation = store.defragment(() => {
      calls++;
      throw new Error("enough");
    });
    await assert.rejects(defragmentation);
    assert.equal(calls, 1);
    assertRecords(await collectNow(store, "key"), expected);
    await store.commit([{ bucket: "meta", key: Buffer.of(1), value: Buffer.of(2) }]);
    await store.defragment(() => {});
    assertRecords(await collectNow(store, "key"), expected);
  });

  const name = "stat grows with the data, and defragmentation gives space back and keeps them";
  context.test(name, async (engine, directory) => {
    const store = await engine.open({ directory });
    const empty = store.stat();
    const ops: Op[] = [];
    // The values are small, because a large one might get a page of its own, and an engine's size
    // estimate might not count the whole page.
    for (let i = 0; i < RECORDS; i++) {
      ops.push({ bucket: "key", key: revisionKey(i, 0), value: noise(500, i) });
    }
    await store.commit(ops);
    const before = store.stat();
    if (before.sizeBytes <= empty.sizeBytes) {
      context.note("2.5 MB of records did not raise sizeBytes, by which a member keeps its quota");
    }
    assert.ok(before.sizeInUseBytes <= before.sizeBytes, "more is in use than there is");
    assert.ok(before.sizeInUseBytes > 0, "nothing is in use");
    await store.commit(ops.slice(0, RECORDS - 800).map((op): Op => ({ ...op, value: undefined })));
    const steps: DefragmentProgress[] = [];
    await store.defragment((progress) => steps.push(progress));
    assert.ok(steps.length > 0, "no progress was reported");
    assert.ok(steps.every(({ doneBytes, totalBytes }) => doneBytes <= totalBytes));
    const last = steps.at(-1)!;
    assert.equal(last.doneBytes, last.totalBytes);
    const after = store.stat();
    if (after.sizeBytes >= before.sizeBytes / 2) {
      context.note(
        `most records were deleted, but a defragmentation took the size from ${before.sizeBytes} ` +
          `to ${after.sizeBytes} bytes. Unless that is preallocation, it can't end a NOSPACE alarm`,
      );
    }
    const expected = ops.slice(RECORDS - 800).map(textRecord);
    assertRecords(await collectNow(store, "key"), expected);
    await store.close();
    if (!engine.capabilities.persistent) return;
    const again = await engine.open({ directory });
    assertRecords(await collectNow(again, "key"), expected);
    await again.close();
  });

  context.test("closing the store ends a defragmentation", async (engine, directory) => {
    const store = await engine.open({ directory });
    const { ops, expected } = halfDeleted();
    await store.commit(ops);
    let closing: Promise<void> | undefined;
    const defragmentation = store.defragment(() => {
      closing ??= store.close();
    });
    const failure: unknown = await defragmentation.then(
      () => undefined,
      (error: unknown) => error,
    );
    assert.ok(closing !== undefined, "no progress was reported");
    await closing;
    // A small store may finish in its first step, so the defragmentation need not fail.
    if (failure !== undefined)
      assert.equal(failure instanceof BackendError && failure.code, "CLOSED");
    const another = () => store.defragment(() => {});
    await assertRefused("a defragmentation of a closed store", another, "CLOSED");
    if (!engine.capabilities.persistent) return;
    const again = await engine.open({ directory });
    assertRecords(await collectNow(again, "key"), expected);
    await again.close();
  });
}

/** Returns operations that put records and delete the first half, and the records that remain. */
function halfDeleted(): { readonly ops: readonly Op[]; readonly expected: readonly TextRecord[] } {
  const puts = Array.from({ length: RECORDS / 2 }, (_, i) => {
    return { bucket: "key", key: revisionKey(i, 0), value: noise(1_000, i) } as const;
  });
  const deletions = puts
    .slice(0, puts.length / 2)
    .map(({ bucket, key }): Op => ({ bucket, key, value: undefined }));
  const kept = puts.slice(puts.length / 2);
  return {
    ops: [...puts, ...deletions],
    expected: kept.map(textRecord),
  };
}
