import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it } from "vitest";
import { findEtcds, kvorumTarget } from "./target.ts";

it("calls several etcds by their versions, and holds the others against the first", async () => {
  const directory = scratchDirectory("target");
  const paths = ["3.6.1", "3.7.0", "3.7.0"].map((version, i) => {
    const path = join(directory, `etcd-${i}`);
    writeFileSync(path, `#!/bin/sh\necho "etcd Version: ${version}"\n`, { mode: 0o755 });
    return path;
  });
  const named = async (chosen: readonly string[]) =>
    (await findEtcds(chosen)).map(({ name, isReference }) => [name, isReference]);
  expect(await named(paths.slice(0, 1))).toEqual([["etcd", true]]);
  expect(await named(paths)).toEqual([
    ["etcd 3.6.1", true],
    ["etcd 3.7.0 #2", false],
    ["etcd 3.7.0 #3", false],
  ]);
  await expect(findEtcds([join(directory, "none")])).rejects.toThrow("is no program");
});

it("calls a module by its engine's name, whatever its file is called", async () => {
  const path = fileURLToPath(new URL("../../../../examples/bitcask-engine.mjs", import.meta.url));
  expect((await kvorumTarget(path)).name).toBe("kvorum bitcask");
});
