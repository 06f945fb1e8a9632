import { readdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { engine } from "../engine.ts";

const parent = scratchDirectory("missing");

test("a missing table is corruption", async () => {
  const directory = join(parent, "table");
  const store = await engine.open({ directory });
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
  await store.close();
  // Opening turns the log into a table.
  await (await engine.open({ directory })).close();
  const table = readdirSync(directory).find((name) => name.endsWith(".ldb"))!;
  rmSync(join(directory, table));
  const message = expect.stringContaining(table);
  await expect(engine.open({ directory })).rejects.toMatchObject({ code: "CORRUPT", message });
});

test("a link to a volume that is not mounted is no corruption", async () => {
  const directory = join(parent, "link");
  symlinkSync(join(parent, "unmounted", "store"), directory);
  await expect(engine.open({ directory })).rejects.toMatchObject({ code: "IO" });
});
