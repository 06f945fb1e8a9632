import type { Op } from "@kvorum/backends";
import { type ConformanceContext, collect } from "../context.ts";
import { assertHolds, assertRefused } from "./assertions.ts";
import { Model, mixedOps } from "./model.ts";

export function testLifecycle(context: ConformanceContext): void {
  const name = "a store that is opened again holds what was committed";
  context.test(name, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    const model = new Model();
    let store = await engine.open({ directory });
    for (const generation of [1, 3, 5]) {
      await model.commit(store, mixedOps(generation));
      // The second commit is in flight when the store is closed, and the third one queued.
      const last: Op = { bucket: "meta", key: Buffer.from("last"), value: Buffer.of(generation) };
      const commits = [mixedOps(generation + 1), [last]].map((ops) => model.commit(store, ops));
      await Promise.all([...commits, store.close()]);
      store = await engine.open({ directory });
      await assertHolds(store, model, "the reopened store");
    }
  });

  context.test('close waits for commits; then all answers "CLOSED"', async (engine, directory) => {
    const store = await engine.open({ directory });
    const view = await store.view();
    const op: Op = { bucket: "key", key: Buffer.of(1), value: Buffer.of(2) };
    const commit = store.commit([op]);
    await Promise.all([store.close(), commit]);
    await store.close();
    await assertRefused("get of a closed store", () => store.get("key", op.key), "CLOSED");
    await assertRefused("commit of a closed store", () => store.commit([op]), "CLOSED");
    await assertRefused("view of a closed store", () => store.view(), "CLOSED");
    await assertRefused("stat of a closed store", () => store.stat(), "CLOSED");
    await assertRefused("a scan of a view whose store is closed", () => collect(view, "key"));
    await view.close();
  });
}
