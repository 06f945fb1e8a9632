import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { testByLibrary } from "../../testing/test-by-library.ts";
import { engine } from "./by-library.ts";

testByLibrary("lmdb");

test("a defragmentation copies large values a few at a time", async () => {
  const directory = scratchDirectory("by-library");
  const store = await engine.open({ directory });
  const value = Buffer.alloc(1024 * 1024, 1);
  const keys = Array.from({ length: 24 }, (_, i) => Buffer.of(i + 1));
  await store.commit(keys.map((key) => ({ bucket: "key", key, value })));
  const pauses = vi.spyOn(globalThis, "setImmediate");
  onTestFinished(() => pauses.mockRestore());
  await store.defragment(() => {});
  expect(pauses.mock.calls.length).toBeGreaterThanOrEqual(6);
  expect(keys.filter((key) => !value.equals(store.get("key", key)!))).toEqual([]);
  await store.close();
});
