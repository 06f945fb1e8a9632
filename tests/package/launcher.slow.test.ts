import { execFileSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { testUnless } from "../support/skip.ts";

/** What the executables do before a command's own code runs. */

const inRepository = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const START = ["-e", 'require("./start.cjs").start("one.js", "short")'];

function directoryWith(files: Record<string, string>): string {
  const directory = scratchDirectory("launcher");
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text, { mode: 0o755 });
  }
  cpSync(inRepository("scripts/package/launcher"), directory, { recursive: true });
  return directory;
}

test("another build of Node with the same version gets a code cache of its own", () => {
  const cwd = directoryWith({ "commands/one.js": "" });
  const cachesAfter = (node: string) => {
    execFileSync(node, START, { cwd });
    return readdirSync(join(cwd, "cache")).length;
  };
  // A copy has another time of modification, as another build has.
  mkdirSync(join(cwd, "bin"));
  const other = join(cwd, "bin", "node");
  copyFileSync(process.execPath, other);
  symlinkSync(join(process.execPath, "../../lib"), join(cwd, "lib"));
  expect([process.execPath, process.execPath, other, other].map(cachesAfter)).toEqual([1, 1, 2, 2]);
});

test("no other user may write the code cache, whatever the umask", () => {
  const cwd = directoryWith({ "commands/one.js": "process.umask(0);" });
  execFileSync(process.execPath, START, { cwd });
  const cache = join(cwd, "cache");
  const paths = [cache, ...readdirSync(cache).map((name) => join(cache, name))];
  expect(paths.map((path) => statSync(path).mode & 0o777)).toEqual([0o755, 0o644]);
});

test.each([
  ["/a.node: invalid ELF header", /Install it again/],
  ["/lib/libc.so.6: version `GLIBC_2.38' not found", /too old for its binary: use a newer one\n$/],
])("a library that fails at the start is named with the cause: %s", (reason, remedy) => {
  const cwd = directoryWith({
    "commands/one.js": 'require("some-crc");',
    // As the loaders that napi-rs generates.
    "node_modules/some-crc/index.js": `
      const messages = ["Cannot find module './a.node'", "${reason}", "Cannot find module 'a-wasi'"];
      const cause = messages.reduce((cause, message) => new Error(message, { cause }), null);
      throw new Error("Cannot find native binding. npm has a bug", { cause });`,
  });
  const { status, stderr } = spawnSync(process.execPath, START, { cwd, encoding: "utf8" });
  expect(status).toBe(1);
  expect(stderr).toContain(`can't load the library some-crc: ${reason}`);
  expect(stderr).toMatch(remedy);
});

const canMount = spawnSync("unshare", ["-rm", "true"]).status === 0;
const [SMALL, LARGE] = [`${256 << 20}`, `${512 << 20}`];

testUnless(canMount ? undefined : "the launcher's memory limit: no mount namespace").each<
  [string, Record<string, string>, boolean]
>([
  ["0::/", { "memory.max": SMALL }, true],
  ["0::/a/b", { "a/b/memory.max": SMALL }, true],
  ["0::/a/b c:d", { "a/b c:d/memory.max": "max", "a/memory.high": SMALL }, true],
  ["0::/a/b", { "a/b/memory.max": "max", "a/memory.max": LARGE, "c/memory.max": SMALL }, false],
  ["5:cpu:/c\n4:memory:/a/b\n0::/", { "memory/a/memory.limit_in_bytes": SMALL }, true],
  ["4:memory:/docker/a", { "memory/memory.limit_in_bytes": SMALL }, true],
  ["4:memory:/", { "memory/memory.limit_in_bytes": "9223372036854771712" }, false],
])("in cgroup %j with %j, the server saves memory: %s", (cgroup, limits, isScarce) => {
  const cwd = directoryWith({
    ...Object.fromEntries(Object.entries(limits).map(([name, limit]) => [name, `${limit}\n`])),
    own: `${cgroup}\n`,
    "bin/node": '#!/bin/sh\necho "$@"',
  });
  // The mounts are private to this process, and no real cgroup is touched.
  const script = `mount --bind . /sys/fs/cgroup; mount --bind own /proc/$$/cgroup
    PATH="$PWD/bin:$PATH" exec "$0"`;
  const args = ["-rm", "sh", "-ec", script, inRepository("packages/server/bin/kvorum.js")];
  const { stdout, stderr } = spawnSync("unshare", args, { cwd, encoding: "utf8" });
  expect(stderr).toBe("");
  expect(stdout).toContain(`--max-semi-space-size=${isScarce ? "1 --expose-gc" : "8"}`);
});
