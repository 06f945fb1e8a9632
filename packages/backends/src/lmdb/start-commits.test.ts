import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { expect, onTestFinished, test, vi } from "vitest";
import { engine } from "./engine.js";

const refusals = vi.hoisted(() => ({ left: 0, lateLeft: 0 }));

vi.mock("node:worker_threads", async (original) => {
  const threads = await original<typeof import("node:worker_threads")>();
  const Worker = new Proxy(threads.Worker, {
    construct(target, args) {
      if (refusals.left-- > 0) throw new Error("EAGAIN");
      const lateFailure = 'throw new Error("Cannot find native binding")';
      if (refusals.lateLeft-- > 0) return new target(lateFailure, { eval: true });
      return Reflect.construct(target, args);
    },
  });
  return { ...threads, Worker };
});

test("at the limit of processes a commit waits for its thread, and a scan names the limit", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-threads-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const warn = vi.fn();
  const store = await engine.open({ directory, warn });
  const key = Buffer.from("k");
  refusals.left = 3;
  await store.commit([{ bucket: "key", key, value: key }]);
  expect(store.get("key", key)).toEqual(key);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("ulimit -u")]]);
  refusals.left = 1;
  await expect(store.view()).rejects.toThrow("raise the limit of processes");
  await store.close();
});

test("so does a commit whose thread ends at its start since it can't load its libraries", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-threads-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const warn = vi.fn();
  const store = await engine.open({ directory, warn });
  const key = Buffer.from("k");
  refusals.lateLeft = 2;
  await store.commit([{ bucket: "key", key, value: key }]);
  expect(store.get("key", key)).toEqual(key);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("Cannot find")]]);
  await store.close();
});

test("it gives up after a minute, however few tries that took", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-threads-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const now = vi.spyOn(nodeClock, "nowMs");
  onTestFinished(() => now.mockRestore());
  const warn = () => void now.mockReturnValue(Number.MAX_SAFE_INTEGER);
  const store = await engine.open({ directory, warn });
  refusals.lateLeft = 2;
  const key = Buffer.from("k");
  await expect(store.commit([{ bucket: "key", key, value: key }])).rejects.toThrow("Cannot find");
  await store.close();
});
