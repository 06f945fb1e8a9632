import { existsSync, mkdtempSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createMemoryEngine, type Engine, loadEngine, MemoryDisk } from "@kvorum/backends";
import { expect, it, onTestFinished } from "vitest";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { measureEngine } from "./measure-engine.ts";
import type { StepResult } from "./step.ts";

/** Source: statfs(2). */
const TMPFS_MAGIC = 0x01021994;
const isTmpfs = (path: string) => existsSync(path) && statfsSync(path).type === TMPFS_MAGIC;
const hasDisk = process.platform === "linux" && !isTmpfs(tmpdir());

/** By default on a store of 16 MB. */
async function readCold(engine: Engine, { parent = tmpdir(), keyCount = 800 } = {}) {
  const directory = mkdtempSync(join(parent, "kvorum-cold-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const task = { ...DEFAULT_LOAD, directory, keyCount, valueBytes: 4000, only: "get-cold" };
  const results: StepResult[] = [];
  await measureEngine(engine, task, async (_, run) => void results.push(await run()));
  return results;
}

const missing = (text: string) => ({ code: "MISSING", message: expect.stringContaining(text) });

// Without prefetching, the kernel reads far more around each record of LevelDB and SQLite.
it.for(["lmdb", "leveldb", "sqlite"])(
  "reads the pages of each get on %s",
  async (name, { skip }) => {
    if (!hasDisk) skip("the temporary directory is on no disk of Linux");
    const [result] = await readCold(await loadEngine(name));
    expect(result!.latenciesMs).toHaveLength(result!.count);
    expect(result!.figures!.readBytesPerGet).toBeGreaterThan(3000);
    expect(result!.figures!.readBytesPerGet).toBeLessThan(48 * 1024);
  },
);

it("measures nothing on a tmpfs", async ({ skip }) => {
  if (!isTmpfs("/dev/shm")) skip("/dev/shm is no tmpfs");
  const reading = readCold(await loadEngine("lmdb"), { parent: "/dev/shm" });
  await expect(reading).rejects.toMatchObject(missing("the store is in memory"));
});

it("measures nothing on an engine that serves from memory, or in a small store", async ({
  skip,
}) => {
  if (process.platform !== "linux") skip("only Linux evicts files");
  const engine = () => createMemoryEngine({ disk: new MemoryDisk() });
  await expect(readCold(engine())).rejects.toMatchObject(missing("the store is in memory"));
  await expect(readCold(engine(), { keyCount: 100 })).rejects.toMatchObject(
    missing("--exceeds-memory"),
  );
});
