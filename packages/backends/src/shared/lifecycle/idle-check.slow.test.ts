import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { engine as lmdb } from "../../engines/lmdb/engine.ts";
import { engine as sqlite } from "../../engines/sqlite/engine.ts";
import type { Backend, Op } from "../../port/port.ts";

const parent = scratchDirectory("idle");
const started: Worker[] = [];
const onWorker = (worker: Worker) => void started.push(worker);
process.on("worker", onWorker);

afterEach(() => {
  started.length = 0;
  vi.restoreAllMocks();
});

afterAll(() => {
  process.off("worker", onWorker);
});

const key = Buffer.from("k");
const put = (value: string): Op => ({ bucket: "key", key, value: Buffer.from(value) });

async function scanned(store: Backend): Promise<string> {
  const view = await store.view();
  for await (const { values } of view.scan("key")) {
    const value = Buffer.from(values[0]!).toString();
    await view.close();
    return value;
  }
  throw new Error("nothing is stored");
}

/** @returns a function that fires all periodic timers, which no longer fire by themselves */
function takeOverChecks(): () => void {
  const callbacks = new Set<() => void>();
  vi.spyOn(nodeClock, "every").mockImplementation((_, callback) => {
    callbacks.add(callback);
    return { clear: () => void callbacks.delete(callback) };
  });
  return () => {
    for (const callback of [...callbacks]) callback();
  };
}

/** SQLite's thread for commits stays. */
const ENGINES = [
  { engine: lmdb, ending: 2 },
  { engine: sqlite, ending: 1 },
];

test.each(ENGINES)(
  "threads of $engine.name without work end, and start with the next",
  async ({ engine, ending }) => {
    const check = takeOverChecks();
    const store = await engine.open({ directory: join(parent, engine.name) });
    await store.commit([put("1")]);
    expect(await scanned(store)).toBe("1");
    expect(started).toHaveLength(2);
    let ended = 0;
    for (const worker of started) worker.once("exit", () => ended++);

    // Some work has been done since the last check, and then a view is open.
    check();
    const open = await store.view();
    check();
    check();
    for await (const { keys } of open.scan("key")) expect(Buffer.from(keys[0]!)).toEqual(key);
    await open.close();

    check();
    check();
    // Asked for while the old threads end.
    const commits = ["2", "3", "4"].map((value) => store.commit([put(value)]));
    await Promise.all(commits);
    expect(await scanned(store)).toBe("4");
    expect(Buffer.from(store.get("key", key)!).toString()).toBe("4");
    await vi.waitFor(() => expect(ended).toBe(ending));
    expect(started).toHaveLength(2 + ending);
    await store.close();
  },
);

test.each(ENGINES)(
  "the scan thread of $engine.name ends while commits go on",
  async ({ engine }) => {
    const check = takeOverChecks();
    const store = await engine.open({ directory: join(parent, `busy-${engine.name}`) });
    await store.commit([put("1")]);
    expect(await scanned(store)).toBe("1");
    let ended = 0;
    for (const worker of started) worker.once("exit", () => ended++);
    for (const value of ["2", "3", "4"]) {
      check();
      await store.commit([put(value)]);
    }
    await vi.waitFor(() => expect(ended).toBe(1));
    expect(started).toHaveLength(2);
    await store.close();
  },
);
