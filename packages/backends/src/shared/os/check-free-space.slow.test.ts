import { execFileSync } from "node:child_process";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";

const keys = Array.from({ length: 120 }, (_, i) => revisionKey(i + 1, 0));
const op = (key: Uint8Array, value?: Uint8Array) => ({ bucket: "key", key, value }) as const;

test.for([
  ["lmdb", 0],
  ["leveldb", 2 << 20],
  ["sqlite", 1 << 20],
] as const)("%s is not defragmented with %d bytes free, and goes on", async ([name, free], t) => {
  const disk = scratchDirectory("room");
  try {
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=80m", "tmpfs", disk]);
  } catch (error) {
    const reason = `mounting a small file system needs root: ${String(error)}`;
    console.log(`skipped: ${reason}`);
    t.skip(reason);
  }
  onTestFinished(() => void execFileSync("umount", ["-l", disk]));
  const store = await (await loadEngine(name)).open({ directory: join(disk, "store") });
  onTestFinished(() => store.close());
  for (const [i, key] of keys.entries()) await store.commit([op(key, noise(100_000, i))]);
  await store.commit(keys.slice(0, 20).map((key) => op(key)));
  await store.defragment(() => {});
  await store.commit(keys.slice(20, 60).map((key) => op(key)));
  const { bavail, bsize } = statfsSync(disk);
  writeFileSync(join(disk, "ballast"), Buffer.alloc(bavail * bsize - free, 1));
  await expect(store.defragment(() => {})).rejects.toThrow(/needs space .* is unchanged/);
  rmSync(join(disk, "ballast"));
  await store.commit([op(keys[0]!, noise(10, 0))]);
  await store.defragment(() => {});
  expect(await collectNow(store, "key")).toHaveLength(61);
});
