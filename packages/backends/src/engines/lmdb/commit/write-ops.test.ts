import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import type { Op } from "../../../port/port.ts";
import { engine } from "../engine.ts";

async function open() {
  const directory = scratchDirectory("lmdb-ops");
  const backend = await engine.open({ directory });
  onTestFinished(() => backend.close());
  return backend;
}

const put = (key: string, value: Buffer): Op => ({ bucket: "key", key: Buffer.from(key), value });

test.each([950, 1_300, 1_950])("revisions of %i bytes fill their pages", async (bytes) => {
  const backend = await open();
  const value = Buffer.alloc(bytes);
  await backend.commit(Array.from({ length: 3_000 }, (_, i) => put(`${10_000 + i}`, value)));
  expect(backend.stat().sizeInUseBytes / (3_000 * bytes)).toBeLessThan(1.15);
});

test("a key that is not above all others is written, too", async () => {
  const backend = await open();
  await backend.commit([..."bcac"].map((key, i) => put(key, Buffer.of(i))));
  expect([..."abc"].map((key) => backend.get("key", Buffer.from(key))?.[0])).toEqual([2, 0, 3]);
});
