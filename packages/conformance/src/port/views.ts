import assert from "node:assert/strict";
import type { Backend } from "@kvorum/backends";
import { bytesToLatin1 } from "@kvorum/base";
import { type ConformanceContext, collect, collectNow } from "../context.ts";
import { assertBytes, assertRefused } from "./assertions.ts";
import { generation, revisionKey, valueOfGeneration } from "./model.ts";

export function testViews(context: ConformanceContext): void {
  context.testStore("a view doesn't show later commits", async (store) => {
    await store.commit(generation(1, 9_000));
    const view = await store.view();
    const seen: string[] = [];
    for await (const { values } of view.scan("key")) {
      seen.push(...values.map(bytesToLatin1));
      await store.commit(generation(2, 9_000));
      await store.commit([{ bucket: "key", key: revisionKey(8_999, 0), value: undefined }]);
    }
    assert.ok(seen.length === 9_000, `the view shows ${seen.length} of its 9000 records`);
    const isFrozen = seen.every((value) => value === bytesToLatin1(valueOfGeneration(1)));
    assert.ok(isFrozen, "the view shows values that were committed after it was opened");
    assertBytes(store.get("key", revisionKey(0, 0)), valueOfGeneration(2));
    assert.equal(store.get("key", revisionKey(8_999, 0)), undefined);
    await view.close();
  });

  context.testStore("several views show several moments, at the same time", async (store) => {
    const views = [];
    for (let i = 0; i < 5; i++) {
      await store.commit(generation(i, 100));
      views.push(await store.view());
    }
    const scans = await Promise.all(
      views.flatMap((view) => [collect(view, "key"), collect(view, "key")]),
    );
    scans.forEach((records, i) => {
      const expected = bytesToLatin1(valueOfGeneration(Math.floor(i / 2)));
      assert.equal(records.length, 100);
      assert.ok(records.every(([, value]) => value === expected));
    });
    for (const view of views.reverse()) await view.close();
  });

  context.testStore("a view holds each commit wholly or not at all", async (store) => {
    await store.commit(generation(0, 300));
    let running = true;
    const read = async () => {
      for (let i = 0; i < 30; i++) {
        const records = await collectNow(store, "key");
        assert.equal(records.length, 300);
        assert.equal(new Set(records.map(([, value]) => value)).size, 1, "parts of two commits");
      }
      running = false;
    };
    await Promise.all([writeGenerations(store, () => running), read()]);
  });

  context.testStore("a view that is taken after a commit settled shows it", async (store) => {
    for (let i = 0; i < 20; i++) {
      await store.commit(generation(i, 5));
      const view = await store.view();
      const records = await collect(view, "key");
      assert.ok(records.every(([, value]) => value === bytesToLatin1(valueOfGeneration(i))));
      await view.close();
    }
  });

  context.testStore("a closed view stops its scans; close is idempotent", async (store) => {
    await store.commit(generation(1, 9_000));
    const view = await store.view();
    const scan = view.scan("key")[Symbol.asyncIterator]();
    assert.equal((await scan.next()).done, false);
    await view.close();
    await view.close();
    await assertRefused("a scan in flight when its view is closed", async () => {
      while (!(await scan.next()).done);
    });
    await assertRefused("a scan of a closed view", () => collect(view, "key"));
  });
}

async function writeGenerations(store: Backend, running: () => boolean): Promise<void> {
  for (let i = 1; running(); i++) await store.commit(generation(i, 300));
}
