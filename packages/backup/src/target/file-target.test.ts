import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { MemoryTarget } from "./memory-target.ts";
import { openTarget } from "./open-target.ts";
import { namesIn, testTarget } from "./test-contract.ts";

const BYTES = Buffer.from("bytes");

async function opened() {
  const parent = scratchDirectory("target");
  const root = join(parent, "backup");
  return { root, target: await openTarget(`file://${root}`) };
}

describe("in memory", () => testTarget(async () => new MemoryTarget()));
describe("on files", () => testTarget(async () => (await opened()).target));

test("reading creates nothing, and what is written is private", async () => {
  const { root, target } = await opened();
  expect(await namesIn(target, { prefix: "" })).toEqual([]);
  expect(fs.existsSync(root)).toBe(false);
  await target.create("a/b", BYTES);
  const modes = ["", "a", "a/b"].map((name) => fs.statSync(join(root, name)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o700, 0o600]);
});

test("the clock is the one that dates files, and reading it leaves none", async () => {
  const { root, target } = await opened();
  const writtenMs = async (name: string) => {
    await target.create(name, BYTES);
    return Math.floor(fs.statSync(join(root, name)).mtimeMs);
  };
  const times = [await writtenMs("a"), (await target.readClock())!, await writtenMs("b")];
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(fs.readdirSync(join(root, ".partial"))).toEqual([]);
});

test("a directory that disappears is a failure, not an empty archive", async () => {
  const { root, target } = await opened();
  await target.create("a/1", BYTES);
  fs.renameSync(root, `${root}.away`);
  await expect(target.create("a/2", BYTES)).rejects.toThrow("the directory is gone");
  await expect(target.read("a/1")).rejects.toThrow("the directory is gone");
  await expect(namesIn(target, { prefix: "a/" })).rejects.toThrow("the directory is gone");
  fs.renameSync(`${root}.away`, root);
  expect(await target.create("a/2", BYTES)).toBe("created");
});

test("an empty directory in the archive's place is a failure, until it is given a folder", async () => {
  const { root, target } = await opened();
  await target.create("a/1", BYTES);
  fs.renameSync(root, `${root}.away`);
  fs.mkdirSync(root);
  fs.writeFileSync(join(root, "NOT_MOUNTED"), "");
  await expect(target.create("a/2", BYTES)).rejects.toThrow(`mkdir -p ${root}/.partial`);
  fs.mkdirSync(join(root, ".partial"));
  expect(await target.create("a/2", BYTES)).toBe("created");
});

test("removing objects removes empty folders, and nobody else's files", async () => {
  const { root, target } = await opened();
  await target.create("a/b/1", BYTES);
  fs.writeFileSync(join(root, "a", "notes.txt"), "mine");
  await target.remove("a/b/1");
  expect(fs.readdirSync(join(root, "a"))).toEqual(["notes.txt"]);
});

test("a mount that only another member has is a failure, unless the archive is here", async () => {
  const { root, target } = await opened();
  const own = await target.mountPoint!();
  expect(fs.statSync(own).dev).toBe(fs.statSync(join(root, "..")).dev);
  target.expectMount!(own);
  expect(await namesIn(target, { prefix: "" })).toEqual([]);
  target.expectMount!(root);
  await expect(target.create("a/1", BYTES)).rejects.toThrow(`another member has at ${root}`);
  fs.mkdirSync(root);
  await expect(target.readClock()).rejects.toThrow("mount its volume");
  expect(fs.readdirSync(root)).toEqual([]);
  fs.mkdirSync(join(root, ".partial"));
  expect(await target.create("a/1", BYTES)).toBe("created");
});

test("a volume that is unmounted is a failure, too", async () => {
  const { root, target } = await opened();
  // A link to a mount point stands in for the mount. Nothing is written there.
  fs.symlinkSync("/dev", root);
  expect(await target.sizeOf("a/1")).toBeUndefined();
  fs.unlinkSync(root);
  fs.mkdirSync(root);
  await expect(target.create("a/1", BYTES)).rejects.toThrow("its volume is unmounted");
  expect(fs.readdirSync(root)).toEqual([]);
});

test("a linked folder is followed, and one whose link is broken is not empty", async () => {
  const { root, target } = await opened();
  await target.create("a/b/1", BYTES);
  fs.renameSync(join(root, "a"), `${root}.moved`);
  fs.symlinkSync(`${root}.moved`, join(root, "a"));
  await target.create("a/b/2", BYTES);
  expect(await namesIn(target, { prefix: "" })).toEqual(["a/b/1", "a/b/2"]);
  for (const name of ["a/b/1", "a/b/2"]) await target.remove(name);
  fs.rmdirSync(`${root}.moved`);
  for (const prefix of ["", "a/b/"]) {
    await expect(namesIn(target, { prefix })).rejects.toThrow("/a is a broken link");
  }
  await expect(target.read("a/b/1")).rejects.toMatchObject({ code: "UNREADABLE" });
});

test("partial files of a crash go after a day", async () => {
  const { root, target } = await opened();
  const partial = join(root, ".partial");
  const [old, recent] = ["0", "1"].map((digit) => digit.repeat(36));
  fs.mkdirSync(partial, { recursive: true });
  for (const name of [old!, recent!, "other"]) fs.writeFileSync(join(partial, name), BYTES);
  for (const name of [old!, "other"]) fs.utimesSync(join(partial, name), 0, 0);
  await target.create("a", BYTES);
  expect(fs.readdirSync(partial).sort()).toEqual([recent, "other"]);
  expect(await namesIn(target, { prefix: "" })).toEqual(["a"]);
});

test("calls that hang can be given up, and leave threads for the WAL", async () => {
  const { root, target } = await opened();
  await target.create("a", BYTES);
  // Opening a pipe blocks like a mount whose server is gone.
  const pipe = join(root, "pipe");
  execFileSync("mkfifo", [pipe]);
  for (let calls = 0; calls < 8; calls++) {
    await expect(target.read("pipe", AbortSignal.timeout(20))).rejects.toThrow("timeout");
  }
  await fs.promises.writeFile(pipe, "");
  expect(await target.read("a")).toEqual(BYTES);
});
