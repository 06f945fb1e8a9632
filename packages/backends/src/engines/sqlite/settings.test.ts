import { statSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { loadEngine } from "../load-engine.ts";

/** The size of the file, without SQLite's WAL, after a commit of 8 MiB. */
async function checkpointedBytes(spec: string): Promise<number> {
  const directory = scratchDirectory("sqlite");
  const backend = await (await loadEngine(spec)).open({ directory });
  onTestFinished(() => backend.close());
  await backend.commit([{ bucket: "meta", key: Buffer.from("k"), value: Buffer.alloc(8 << 20) }]);
  return statSync(join(directory, "data.sqlite")).size;
}

test("writeBuffer says how much SQLite's WAL takes before a checkpoint", async () => {
  expect(await checkpointedBytes("sqlite")).toBeGreaterThan(8 << 20);
  expect(await checkpointedBytes("sqlite?reader=library&writeBuffer=64MiB")).toBeLessThan(1 << 20);
});

test.each(["cache=1KiB", "writeBuffer=2GiB"])("%s is refused with its bounds", async (setting) => {
  await expect(loadEngine(`sqlite?${setting}`)).rejects.toThrow(/is a size from \w+ to \w+, not/);
});
