import { linkSync, readdirSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { nodeFileSystem } from "../node/file-system.ts";
import { MemoryFileSystem } from "../sim/memory-file-system.ts";
import { SimulatedClock } from "../sim/simulated-clock.ts";
import { scratchDirectory } from "../testing/index.ts";
import type { File, FileSystem } from "./file-system.ts";
import { FREE_STEP_BYTES, removeInSteps } from "./remove-in-steps.ts";

const SIZE_BYTES = 2.5 * FREE_STEP_BYTES;

async function fileOf(fs: FileSystem, directory: string, sizeBytes: number): Promise<void> {
  const file = await fs.open(join(directory, "large"), "create");
  await file.write(Buffer.alloc(1000, "x"), 0);
  await file.truncate(sizeBytes);
  await file.sync();
  await file.close();
  await fs.syncDirectory(directory);
}

/** Takes down what changes files, in order. */
function recorded(fs: FileSystem, events: (string | number)[]): FileSystem {
  const wrap = (file: File): File => ({
    path: file.path,
    write: (bytes, position) => file.write(bytes, position),
    writeParts: (parts, position) => file.writeParts(parts, position),
    read: (into, position) => file.read(into, position),
    sync: () => file.sync(),
    sizeBytes: () => file.sizeBytes(),
    truncate: (sizeBytes) => {
      events.push(sizeBytes);
      return file.truncate(sizeBytes);
    },
    close: () => {
      events.push("close");
      return file.close();
    },
  });
  return {
    open: async (path, mode) => wrap(await fs.open(path, mode)),
    readFile: (path) => fs.readFile(path),
    writeFile: (path, bytes) => fs.writeFile(path, bytes),
    list: (path) => fs.list(path),
    makeDirectory: (path) => fs.makeDirectory(path),
    rename: (from, to) => fs.rename(from, to),
    stat: (path) => fs.stat(path),
    holdDirectory: (path) => fs.holdDirectory(path),
    checkHeld: (path) => fs.checkHeld(path),
    remove: (path) => {
      events.push("remove");
      return fs.remove(path);
    },
    syncDirectory: (path) => {
      events.push("sync");
      return fs.syncDirectory(path);
    },
  };
}

test("a file is unlinked first, and then truncated in steps", async () => {
  const events: (string | number)[] = [];
  const fs = new MemoryFileSystem();
  await fileOf(fs, "/", SIZE_BYTES);
  await removeInSteps({ fs: recorded(fs, events), directory: "/", name: "large" });
  const steps = [1.5 * FREE_STEP_BYTES, 0.5 * FREE_STEP_BYTES, 0];
  expect(events).toEqual(["remove", "sync", ...steps, "close"]);
  expect(await fs.list("/")).toEqual([]);
});

test("a file that can't be used without its name is removed all the same", async () => {
  const fs = new MemoryFileSystem();
  await fileOf(fs, "/", SIZE_BYTES);
  const file = await fs.open("/large", "read-write");
  vi.spyOn(fs, "open").mockResolvedValue(file);
  vi.spyOn(file, "truncate").mockRejectedValue(Object.assign(new Error(), { code: "ESTALE" }));
  const close = vi.spyOn(file, "close");
  await removeInSteps({ fs, directory: "/", name: "large" });
  expect([await fs.list("/"), close.mock.calls.length]).toEqual([[], 1]);
});

test("a small file is just removed, and a missing one is an error", async () => {
  const events: (string | number)[] = [];
  const fs = new MemoryFileSystem();
  await fileOf(fs, "/", FREE_STEP_BYTES);
  await removeInSteps({ fs: recorded(fs, events), directory: "/", name: "large" });
  expect(events).toEqual(["remove"]);
  await expect(removeInSteps({ fs, directory: "/", name: "large" })).rejects.toMatchObject({
    code: "ENOENT",
  });
});

test("each step is followed by a pause, until there is no time for pauses", async () => {
  const events: (string | number)[] = [];
  const clock = new SimulatedClock();
  const fs = new MemoryFileSystem({ clock, latencyMsMax: 4, seed: 3 });
  const create = fileOf(fs, "/", SIZE_BYTES);
  await clock.run(100);
  await create;
  let skipsPauses = false;
  const removed = removeInSteps({
    fs: recorded(fs, events),
    directory: "/",
    name: "large",
    clock,
    skipsPauses: () => skipsPauses,
  });
  while (events.length < 3) await clock.run(0.1);
  expect(events.slice(2)).toEqual([1.5 * FREE_STEP_BYTES]);
  skipsPauses = true;
  await clock.run(100);
  await removed;
  expect(events.slice(3)).toEqual(["close"]);
});

test("a power loss at any moment leaves the whole file or none", async () => {
  const found = { whole: 0, none: 0 };
  for (let turns = 0; turns < 30; turns++) {
    const fs = new MemoryFileSystem({ seed: turns });
    await fileOf(fs, "/", SIZE_BYTES);
    const removed = removeInSteps({ fs, directory: "/", name: "large" }).catch(() => undefined);
    for (let i = 0; i < turns; i++) await Promise.resolve();
    const size = (await fs.crash("tear").stat("/large"))?.sizeBytes;
    await removed;
    expect([undefined, SIZE_BYTES], `after ${turns} turns`).toContain(size);
    found[size === undefined ? "none" : "whole"]++;
  }
  expect(found.whole).toBeGreaterThan(3);
  expect(found.none).toBeGreaterThan(3);
});

test("a file is removed in steps on the real file system, too", async () => {
  const directory = scratchDirectory("remove");
  await fileOf(nodeFileSystem, directory, SIZE_BYTES);
  await removeInSteps({ fs: nodeFileSystem, directory, name: "large" });
  expect(readdirSync(directory)).toEqual([]);
});

test.each([
  ["hard", linkSync],
  ["symbolic", symlinkSync],
])("what a %s link shares with another name stays whole", async (_kind, link) => {
  const directory = scratchDirectory("links");
  await fileOf(nodeFileSystem, directory, SIZE_BYTES);
  link(join(directory, "large"), join(directory, "link"));
  await removeInSteps({ fs: nodeFileSystem, directory, name: "link" });
  expect(readdirSync(directory)).toEqual(["large"]);
  expect(statSync(join(directory, "large")).size).toBe(SIZE_BYTES);
});

test("nothing is truncated where the file system has no link counts", async () => {
  const fs = new MemoryFileSystem();
  await fs.makeDirectory("/d");
  await fileOf(fs, "/d", SIZE_BYTES);
  const file = await fs.open("/d/large", "read-write");
  const truncate = vi.spyOn(file, "truncate");
  vi.spyOn(fs, "open").mockResolvedValue(Object.assign(file, { nameCount: async () => 0 }));
  await removeInSteps({ fs, directory: "/d", name: "large" });
  expect([await fs.list("/d"), truncate.mock.calls]).toEqual([[], []]);
});
