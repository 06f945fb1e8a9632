import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { open } from "lmdb";
import { expect, onTestFinished, test, vi } from "vitest";
import { openEnvironment, openUnsyncedEnvironment, statOf } from "./environment.ts";

vi.mock("lmdb", { spy: true });

test("large values find free space behind thousands of single pages that were freed later", () => {
  const directory = scratchDirectory("lmdb");
  const environment = openUnsyncedEnvironment(join(directory, "data.mdb"));
  const { root, tables } = environment;
  onTestFinished(async () => {
    await root.close();
  });
  const keyOf = (i: number) => Buffer.from(String(i).padStart(6, "0"));
  const commit = (count: number, change: (i: number) => unknown) =>
    root.transactionSync(() => {
      for (let i = 0; i < count; i++) change(i);
    });
  const [page, large] = [Buffer.alloc(3_000), Buffer.alloc(40_000)];
  commit(10_000, (i) => tables.key.put(keyOf(i), page));
  commit(500, (i) => tables.lease.put(keyOf(i), large));
  commit(500, (i) => tables.lease.remove(keyOf(i)));
  commit(5_000, (i) => tables.key.remove(keyOf(2 * i)));
  // What a commit has freed can be used from the next but one on.
  commit(1, (i) => tables.meta.put(keyOf(i), page));
  const before = statOf(environment).sizeBytes;
  commit(400, (i) => tables.lease.put(keyOf(i), large));
  expect(statOf(environment).sizeBytes - before).toBeLessThan(40 * large.length);
});

test("LMDB is told to sync a commit before it resolves", async () => {
  const directory = scratchDirectory("lmdb");
  await openEnvironment(join(directory, "data.mdb")).root.close();
  const flags = { noSync: false, overlappingSync: false };
  expect(open).toHaveBeenLastCalledWith(expect.objectContaining(flags));
});
