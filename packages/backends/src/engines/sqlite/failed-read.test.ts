import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { engine as byLibrary } from "./by-library.ts";
import { openConnection } from "./connection.ts";
import { engine } from "./engine.ts";

const parent = scratchDirectory("failed-read");

/** What SQLite makes of a read that failed with EIO. */
function failRead(): never {
  throw Object.assign(new Error("database disk image is malformed"), { code: "SQLITE_CORRUPT" });
}

test.each([
  ["direct", engine],
  ["library", byLibrary],
])("a get is corrupt only if it fails twice: %s", async (name, tested) => {
  const store = await tested.open({ directory: join(parent, name) });
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
  const memory = openConnection(":memory:");
  const get = vi.spyOn(Object.getPrototypeOf(memory.prepare("SELECT 1")), "get");
  onTestFinished(async () => {
    get.mockRestore();
    memory.close();
    await store.close();
  });
  get.mockImplementationOnce(failRead);
  expect(store.get("key", Buffer.of(1))).toEqual(Buffer.of(2));
  get.mockImplementation(failRead);
  expect(() => store.get("key", Buffer.of(1))).toThrow(
    expect.objectContaining({ code: "CORRUPT" }),
  );
});
