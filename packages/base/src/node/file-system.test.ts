import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { fileSystemSuite } from "../sim/test-file-system.ts";
import { scratchDirectory } from "../testing/index.ts";
import { nodeFileSystem } from "./file-system.ts";

const base = scratchDirectory("fs");

fileSystemSuite("nodeFileSystem", async () => {
  const directory = scratchDirectory("case");
  return {
    fs: nodeFileSystem,
    directory,
    cleanUp: async () => rmSync(directory, { recursive: true }),
  };
});

test("a short write of parts goes on where it ended", async () => {
  const path = join(base, "short");
  const handle = await open(path, "w");
  onTestFinished(() => handle.close());
  const writev = vi.spyOn(Object.getPrototypeOf(handle), "writev");
  onTestFinished(() => writev.mockRestore());
  writev.mockImplementationOnce(() => handle.write("ABCD", 2));
  const file = await nodeFileSystem.open(path, "read-write-durable");
  await file.writeParts([Buffer.from("abc"), Buffer.from("def"), Buffer.from("g")], 2);
  await file.close();
  expect(String(await nodeFileSystem.readFile(path))).toBe("\0\0ABCDefg");
});

test.each([
  ["darwin", "read-write-durable", ["a", "abc"]],
  ["darwin", "create-durable", ["a", "abc"]],
  ["darwin", "create", []],
  ["linux", "create-durable", []],
] as const)(
  "on %s, writes in mode %s are followed by syncs of %j",
  async (system, mode, synced) => {
    const path = join(base, `${system}-${mode}`);
    if (mode === "read-write-durable") writeFileSync(path, "");
    const handle = await open(base);
    const seen: string[] = [];
    const datasync = vi.spyOn(Object.getPrototypeOf(handle), "datasync");
    datasync.mockImplementation(async () => void seen.push(readFileSync(path, "utf8")));
    const platform = vi.spyOn(process, "platform", "get").mockReturnValue(system);
    onTestFinished(async () => {
      platform.mockRestore();
      datasync.mockRestore();
      await handle.close();
    });
    const file = await nodeFileSystem.open(path, mode);
    onTestFinished(() => file.close());
    await file.write(Buffer.from("a"), 0);
    await file.writeParts([Buffer.from("b"), Buffer.from("c")], 1);
    expect(seen).toEqual(synced);
    // A write whose flush fails is not durable.
    datasync.mockRejectedValue(new Error("EIO"));
    if (synced.length > 0) await expect(file.write(Buffer.from("d"), 3)).rejects.toThrow("EIO");
  },
);

test("files and directories are the owner's alone", async () => {
  const directory = join(base, "private/deep");
  await nodeFileSystem.makeDirectory(directory);
  expect(statSync(join(base, "private")).mode & 0o777).toBe(0o700);
  expect(statSync(directory).mode & 0o777).toBe(0o700);
  await nodeFileSystem.writeFile(join(directory, "a"), Buffer.from("x"));
  await (await nodeFileSystem.open(join(directory, "b"), "create-durable")).close();
  for (const name of ["a", "b"]) {
    expect(statSync(join(directory, name)).mode & 0o777).toBe(0o600);
  }
});

test("a directory that the system doesn't let anyone make is an error, not a wait without end", async () => {
  // Linux returns ENOENT here although /proc is there; elsewhere there is no /proc, or it is full.
  const path = "/proc/kvorum/deep";
  await expect(nodeFileSystem.makeDirectory(path)).rejects.toThrow(/ENOENT|EACCES|EROFS|EPERM/);
});

test("a directory is made although somebody else makes its parent at the same time", async () => {
  for (let round = 0; round < 20; round++) {
    const path = join(base, `new${round}`, "child");
    const made = nodeFileSystem.makeDirectory(path);
    // Its first try fails meanwhile, and it hears of that only afterwards.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    mkdirSync(dirname(path));
    await made;
    expect(statSync(path).isDirectory()).toBe(true);
  }
});
