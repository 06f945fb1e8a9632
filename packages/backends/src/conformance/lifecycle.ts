import type { Op } from "../port.js";
import { assertBytes, assertRefused } from "./assertions.js";
import { type ConformanceContext, collect } from "./context.js";

export function testLifecycle(context: ConformanceContext): void {
  const name = "a store that is opened again holds what was committed";
  context.test(name, async (engine, directory) => {
    if (!engine.capabilities.persistent) {
      return context.skip("the engine is not persistent");
    }
    const op: Op = { bucket: "meta", key: Buffer.of(1), value: Buffer.of(2) };
    let store = await engine.open({ directory });
    await store.commit([op]);
    await store.close();
    store = await engine.open({ directory });
    assertBytes(store.get("meta", op.key), op.value!);
    await store.close();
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
