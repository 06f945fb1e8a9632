import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow } from "@kvorum/conformance";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import { CommitThread } from "../commit/commit-thread.ts";
import { ScanThread } from "./scan-thread.ts";

const put = (number: number) =>
  ({ bucket: "key", key: Buffer.of(number), value: Buffer.of(number) }) as const;

async function open(name: string) {
  const directory = scratchDirectory("threads");
  const store = await (await loadEngine(name)).open({ directory });
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await store.close();
  });
  return store;
}

test.each(["lmdb", "sqlite"])("%s scans again after its thread has failed", async (name) => {
  const store = await open(name);
  await store.commit([put(1)]);
  const openView = vi.spyOn(ScanThread.prototype, "openView");
  await collectNow(store, "key");
  await (openView.mock.contexts[0] as ScanThread).thread.terminate();
  expect(await collectNow(store, "key")).toHaveLength(1);
});

test("leveldb commits after a look at its tables has failed", async () => {
  const store = await open("leveldb");
  const commit = vi.spyOn(CommitThread.prototype, "commit");
  await store.commit([put(1)]);
  const thread = commit.mock.contexts[0] as CommitThread<unknown, unknown>;
  await expect(thread.ask({ kind: "unused" })).rejects.toThrow();
  await store.commit([put(2)]);
  expect(await collectNow(store, "key")).toHaveLength(2);
});
