import { scratchDirectory } from "@kvorum/base/testing";
import { revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test, vi } from "vitest";
import type { FastBackend } from "../../../port/fast-paths.ts";
import { ColdReads } from "../../../shared/prefetch/cold-reads.ts";
import { engine } from "../engine.ts";

test.each([
  [1e9, false],
  [1e6, true],
])("with a memory limit of %d, a store of 1 MB reads ahead: %s", async (limit, readsAhead) => {
  vi.spyOn(process, "constrainedMemory").mockReturnValue(limit);
  vi.spyOn(ColdReads.prototype, "isCold", "get").mockReturnValue(true);
  const directory = scratchDirectory("sqlite-memory");
  const store: FastBackend = await engine.open({ directory });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await store.close();
  });
  await store.commit([{ bucket: "key", key: revisionKey(2, 0), value: Buffer.alloc(1e6) }]);
  expect(store.isCold).toBe(readsAhead);
});
