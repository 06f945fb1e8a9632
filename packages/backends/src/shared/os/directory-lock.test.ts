import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, statSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { beforeEach, expect, test } from "vitest";
import { lockDirectory } from "./directory-lock.ts";
import { loadTryLock } from "./load-try-lock.ts";

const build = new URL("../../index.ts", import.meta.url).href;
let parent: string;
let directory: string;

beforeEach(() => {
  parent = scratchDirectory("lock");
  directory = join(parent, "data");
});

test("a directory is locked once, also within one process", async () => {
  const lock = await lockDirectory(directory);
  expect(statSync(directory).mode & 0o777).toBe(0o700);
  await expect(lockDirectory(directory)).rejects.toMatchObject({
    name: "BackendError",
    code: "LOCKED",
    message: expect.stringContaining(directory),
  });
  await lock.release();
  await lock.release();
  await (await lockDirectory(directory)).release();
});

test("another process is kept out, and a killed one leaves no lock", async () => {
  const script = `import { lockDirectory } from ${JSON.stringify(build)};
    await lockDirectory(${JSON.stringify(directory)});
    console.log("locked");
    setInterval(() => {}, 1000);`;
  const child = spawnProgram(process.execPath, ["--input-type=module", "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(child.stdout, "data");
  await expect(lockDirectory(directory)).rejects.toMatchObject({ code: "LOCKED" });
  child.kill("SIGKILL");
  await once(child, "exit");
  await (await lockDirectory(directory)).release();
});

test("a directory of which an earlier release has locked a byte range is taken", async () => {
  await (await lockDirectory(directory)).release();
  const descriptor = openSync(join(directory, "lock"), "r+");
  const [start, bytes] = process.platform === "darwin" ? [0, 0] : [0x4000_0000, 512];
  expect(loadTryLock()(descriptor, start, bytes)).toBe(true);
  await expect(lockDirectory(directory)).rejects.toMatchObject({ code: "LOCKED" });
  closeSync(descriptor);
});

test("what can't be a directory is an IO error", async () => {
  await expect(lockDirectory("/dev/null/data")).rejects.toMatchObject({ code: "IO" });
});

test("a directory is locked on Alpine, for which the library has no binary", () => {
  const script = `
    import fs from "node:fs";
    const { existsSync } = fs;
    fs.existsSync = (path) => path === "/etc/alpine-release" || existsSync(path);
    const { lockDirectory } = await import(${JSON.stringify(build)});
    await lockDirectory(${JSON.stringify(directory)});
    await lockDirectory(${JSON.stringify(directory)}).catch(({ code }) => console.log(code));`;
  const args = ["--input-type=module", "--eval", script];
  expect(execFileSync(process.execPath, args, { encoding: "utf8" })).toBe("LOCKED\n");
});
