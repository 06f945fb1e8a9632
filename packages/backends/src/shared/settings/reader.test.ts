import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test, vi } from "vitest";
import { DefinedBackend } from "../../define/backend.ts";
import { loadEngine } from "../../engines/load-engine.ts";

const parent = scratchDirectory("by-library");

test.each(["lmdb", "leveldb", "sqlite"])("%s?reader=library opens the same store", async (name) => {
  const directory = join(parent, `${name}-chosen`);
  const warn = vi.fn();
  for (const [i, reader] of ["library", "direct", "library"].entries()) {
    const store = await (await loadEngine(`${name}?reader=${reader}`)).open({ directory, warn });
    expect(store instanceof DefinedBackend).toBe(reader === "library");
    for (let n = 0; n < i; n++) expect(store.get("key", Buffer.of(n))).toHaveLength(5_000);
    await store.commit([{ bucket: "key", key: Buffer.of(i), value: Buffer.alloc(5_000, i) }]);
    await store.close();
  }
  expect(warn).not.toHaveBeenCalled();
});
