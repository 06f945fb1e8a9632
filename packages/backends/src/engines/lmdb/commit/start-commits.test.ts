import { hash } from "node:crypto";
import { cpSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { engine } from "../engine.ts";

const refusals = vi.hoisted(() => ({ left: 0, lateLeft: 0, lateError: "", onStart() {} }));

vi.mock("node:worker_threads", async (original) => {
  const threads = await original<typeof import("node:worker_threads")>();
  const Worker = new Proxy(threads.Worker, {
    construct(target, args) {
      refusals.onStart();
      if (refusals.left-- > 0) throw new Error("EAGAIN");
      const lateFailure = `throw new Error("${refusals.lateError}")`;
      if (refusals.lateLeft-- > 0) return new target(lateFailure, { eval: true });
      return Reflect.construct(target, args);
    },
  });
  return { ...threads, Worker };
});

const key = Buffer.from("k");
const ops = [{ bucket: "key", key, value: key }] as const;

async function openStore(warn: (message: string) => void) {
  Object.assign(refusals, { left: 0, lateLeft: 0, lateError: "Cannot find native binding" });
  const directory = scratchDirectory("threads");
  const store = await engine.open({ directory, warn });
  onTestFinished(() => store.close());
  return store;
}

test.each([
  ["at the limit of processes", { left: 3 }, "ulimit -u"],
  ["while it can't load its libraries", { lateLeft: 2 }, "Cannot find"],
])("a commit waits for its thread %s", async (_when, shortage, text) => {
  const warn = vi.fn();
  const store = await openStore(warn);
  Object.assign(refusals, shortage);
  await store.commit(ops);
  expect(store.get("key", key)).toEqual(key);
  expect(warn.mock.calls).toEqual([[expect.stringContaining(text)]]);
});

test.each([
  ["address already in use", 1],
  ["Cannot find native binding", 3],
])(
  "a thread that keeps dying of '%s' is not taken for a shortage of threads",
  async (lateError, starts) => {
    const store = await openStore(() => {});
    Object.assign(refusals, { lateLeft: 5, lateError });
    await expect(store.commit(ops)).rejects.toThrow(lateError);
    expect(5 - refusals.lateLeft).toBe(starts);
  },
);

test("a scan names the limit of processes", async () => {
  const store = await openStore(() => {});
  refusals.left = 1;
  await expect(store.view()).rejects.toThrow("raise the limit of processes");
});

test("a commit gives up after a minute, however few tries that took", async () => {
  const now = vi.spyOn(nodeClock, "nowMs");
  onTestFinished(() => now.mockRestore());
  const store = await openStore(() => void now.mockReturnValue(Number.MAX_SAFE_INTEGER));
  refusals.lateLeft = 2;
  await expect(store.commit(ops)).rejects.toThrow("Cannot find");
});

test("a thread that starts during a mount leaves the mounted store as it is", async (context) => {
  context.skip(process.platform !== "linux", "only Linux has paths for open directories");
  const root = scratchDirectory("threads");
  const [directory, real] = [join(root, "db"), join(root, "real")];
  const store = await engine.open({ directory });
  onTestFinished(() => store.close());
  using _hold = nodeFileSystem.holdDirectory(directory);
  cpSync(directory, real, { recursive: true });
  const contentOf = (path: string) =>
    readdirSync(path).map((name) => [name, hash("md5", readFileSync(join(path, name)))]);
  const before = contentOf(real);
  vi.spyOn(refusals, "onStart").mockImplementationOnce(() => {
    renameSync(directory, join(root, "hidden"));
    renameSync(real, directory);
  });
  await expect(store.commit(ops)).rejects.toThrow("a volume was mounted over it");
  expect(contentOf(directory)).toEqual(before);
});
