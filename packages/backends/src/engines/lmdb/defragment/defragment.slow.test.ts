import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, type TestContext, test, vi } from "vitest";
import {
  type Backend,
  BackendError,
  type DefragmentProgress,
  type Op,
} from "../../../port/port.ts";
import { explainWrite } from "../../../shared/os/write-error.ts";
import { engine } from "../engine.ts";
import { openEnvironment } from "../environment.ts";
import { StoreCopy } from "./store-copy.ts";

const parent = scratchDirectory("lmdb-defragment");

const RECORDS = 8_000;
const put = (number: number): Op => {
  return { bucket: "key", key: revisionKey(number, 0), value: noise(1_000, number) };
};

async function filled(directory: string): Promise<Backend> {
  const store = await engine.open({ directory });
  await store.commit(Array.from({ length: RECORDS }, (_, i) => put(i)));
  return store;
}

test.each([true, false])(
  "a defragmentation pauses unless it may hurry: %s",
  async (skipsPauses) => {
    const store = await filled(join(parent, `hurried-${skipsPauses}`));
    const timers = vi.spyOn(nodeClock, "after");
    onTestFinished(() => timers.mockRestore());
    const onStep = vi.fn();
    await store.defragment(onStep, () => skipsPauses);
    expect(timers.mock.calls.length < onStep.mock.calls.length / 2).toBe(skipsPauses);
    await store.close();
  },
);

test("a store in use gives space back, and the old file goes", async () => {
  const directory = join(parent, "live");
  const store = await filled(directory);
  const before = statSync(join(directory, "data.000001.mdb")).size;
  const freed = Array.from({ length: RECORDS - 800 }, (_, i) => ({ ...put(i), value: undefined }));
  await store.commit(freed);
  let running = true;
  const defragmentation = store
    .defragment(() => {})
    .finally(() => {
      running = false;
    });
  let commits = 0;
  for (; running; commits++) await store.commit([put(RECORDS + commits)]);
  await defragmentation;
  expect(commits).toBeGreaterThan(0);
  expect(await collectNow(store, "key")).toHaveLength(800 + commits);
  expect(store.stat().sizeBytes).toBeLessThan(before / 2);
  await store.close();
  expect(readdirSync(directory).filter((name) => name.endsWith(".mdb"))).toEqual([
    "data.000002.mdb",
  ]);
  expect(statSync(join(directory, "data.000002.mdb")).size).toBeLessThan(before / 2);
});

test("the whole copy is synced, and its name before the old file goes", async () => {
  const directory = join(parent, "synced");
  const store = await engine.open({ directory });
  await store.commit([put(0)]);
  const handle = await open(directory, "r");
  await handle.close();
  const files: FileHandle = Object.getPrototypeOf(handle);
  onTestFinished(() => void vi.restoreAllMocks());
  let synced: Buffer | undefined;
  let committed: Promise<void> | undefined;
  vi.spyOn(files, "datasync").mockImplementation(async () => {
    synced = readFileSync(join(directory, "copy.mdb"));
    // A commit that comes behind the last step is copied, too.
    committed ??= store.commit([put(1)]);
    await committed;
  });
  const names = vi.spyOn(files, "sync").mockImplementation(async () => {
    expect(readdirSync(directory)).toContain("data.000001.mdb");
    expect(synced?.equals(readFileSync(join(directory, "data.000002.mdb")))).toBe(true);
  });
  await store.defragment(() => {});
  expect(names).toHaveBeenCalled();
  await store.close();
});

test("closing the store ends a defragmentation after the step under way", async () => {
  const directory = join(parent, "closed");
  const store = await filled(directory);
  const steps: DefragmentProgress[] = [];
  let closed: Promise<void> | undefined;
  const defragmentation = store.defragment((step) => {
    steps.push(step);
    closed ??= store.close();
  });
  await expect(defragmentation).rejects.toMatchObject({ code: "CLOSED" });
  await closed;
  expect(steps.length).toBeLessThanOrEqual(2);
  expect(steps.at(-1)!.doneBytes).toBeLessThan(steps[0]!.totalBytes);
  expect(readdirSync(directory).sort()).toEqual(["data.000001.mdb", "data.000001.mdb-lock"]);
  const again = await engine.open({ directory });
  expect(await collectNow(again, "key")).toHaveLength(RECORDS);
  await again.close();
});

test("leftovers of a copy and of a switch are removed at the start", async () => {
  const directory = join(parent, "leftovers");
  const store = await filled(directory);
  await store.defragment(() => {});
  await store.close();
  for (const name of ["copy.mdb", "copy.mdb-lock", "data.000001.mdb"]) {
    writeFileSync(join(directory, name), "half");
  }
  const again = await engine.open({ directory });
  expect(await collectNow(again, "key")).toHaveLength(RECORDS);
  await again.close();
  expect(readdirSync(directory).sort()).toEqual(["data.000002.mdb", "data.000002.mdb-lock"]);
});

/** A small disk in memory. Skips the test, and says why, where none can be mounted. */
function mountDisk(name: string, { skip }: TestContext): string {
  const directory = join(parent, name);
  mkdirSync(directory);
  try {
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=40m", "tmpfs", directory]);
    return directory;
  } catch (error) {
    const reason = `mounting a small file system needs root: ${String(error)}`;
    console.log(`skipped: ${reason}`);
    return skip(reason);
  }
}

function fill(disk: string, leftBytes: number): void {
  const { bavail, bsize } = statfsSync(disk);
  writeFileSync(join(disk, "ballast"), Buffer.alloc(bavail * bsize - leftBytes, 1));
}

test("without space for a copy the store goes on with its file", async (context) => {
  const disk = mountDisk("small", context);
  try {
    const directory = join(disk, "store");
    const store = await filled(directory);
    // There is space at first, and then something else takes it.
    let steps = 0;
    const defragmentation = store.defragment(() => {
      if (++steps === 2) fill(disk, 4 << 20);
    });
    await expect(defragmentation).rejects.toMatchObject({ code: "NO_SPACE" });
    await expect(defragmentation).rejects.toThrow(/needs space for a copy/);
    expect(steps).toBe(2);
    expect(readdirSync(directory).sort()).toEqual(["data.000001.mdb", "data.000001.mdb-lock"]);
    await store.commit([put(RECORDS)]);
    expect(await collectNow(store, "key")).toHaveLength(RECORDS + 1);
    rmSync(join(disk, "ballast"));
    await store.defragment(() => {});
    expect(await collectNow(store, "key")).toHaveLength(RECORDS + 1);
    await store.close();
  } finally {
    execFileSync("umount", ["-l", disk]);
  }
});

test("space for one copy is enough, also where values fill half of their pages", async (context) => {
  const disk = mountDisk("tight", context);
  try {
    const store = await engine.open({ directory: join(disk, "store") });
    const half = (i: number): Op => ({ ...put(i), value: noise(2_100, i) });
    await store.commit(Array.from({ length: 2_500 }, (_, i) => half(i)));
    fill(disk, Math.round(1.2 * store.stat().sizeInUseBytes));
    await store.defragment(() => {});
    expect(await collectNow(store, "key")).toHaveLength(2_500);
    await store.close();
  } finally {
    execFileSync("umount", ["-l", disk]);
  }
});

test("a step that finds the disk full says so", async (context) => {
  const disk = mountDisk("full", context);
  const directory = join(parent, "source");
  const store = await filled(directory);
  await store.close();
  const source = openEnvironment(join(directory, "data.000001.mdb"));
  const file = join(disk, "copy.mdb");
  const copy = new StoreCopy(source, file);
  try {
    fill(disk, 1 << 20);
    let failure: unknown;
    try {
      copy.finish();
    } catch (error) {
      failure = error;
    }
    const reason = await explainWrite(failure, { file, directory: disk, bytes: 1 << 20 });
    expect(reason).toBeInstanceOf(BackendError);
    expect(reason).toMatchObject({ code: "NO_SPACE" });
  } finally {
    copy.close();
    await source.root.close();
    execFileSync("umount", ["-l", disk]);
  }
});
