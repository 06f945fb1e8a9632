import { expect, onTestFinished, test } from "vitest";
import { openStore } from "./testing/open-store.ts";
import { putOf, rangeOf } from "./testing/requests.ts";

test("counts each record that is read as a cache hit or a miss", async () => {
  const filling = await openStore();
  for (const key of ["a", "b"]) filling.store.put(putOf(key, "value"));
  await filling.close();
  const { store, close } = await openStore({ disk: filling.disk });
  onTestFinished(close);
  const bytes = Buffer.from("a");
  const readLatest = () =>
    store.readLatest({ bytes, start: 0, end: 1 }, { bytes, start: 0, end: 0 });
  readLatest();
  await store.range(rangeOf({ key: "b" }));
  expect(store.stat()).toMatchObject({ cacheHits: 0, cacheMisses: 2 });
  readLatest();
  await store.range(rangeOf({ key: "b" }));
  await store.range(rangeOf({ key: "absent" }));
  expect(store.stat()).toMatchObject({ cacheHits: 2, cacheMisses: 2 });
});

test("reports a revision as committed only once the engine has it", async () => {
  const { store, buffered, close } = await openStore();
  onTestFinished(close);
  for (const key of ["a", "b"]) store.put(putOf(key, "value"));
  expect(store.stat()).toMatchObject({ currentRevision: 3, committedRevision: 1 });
  await buffered.flush();
  store.put(putOf("c", "value"));
  expect(store.stat()).toMatchObject({ currentRevision: 4, committedRevision: 3 });
});
