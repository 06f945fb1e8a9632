import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { engine } from "../engine.ts";

test("LevelDB's info logs don't count toward the quota", async () => {
  const directory = scratchDirectory("leveldb");
  await (await engine.open({ directory })).close();
  writeFileSync(join(directory, "LOG"), Buffer.alloc(1 << 20));
  const store = await engine.open({ directory });
  onTestFinished(() => store.close());
  expect(store.stat().sizeBytes).toBeLessThan(1 << 16);
});
