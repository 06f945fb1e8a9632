import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { ClassicLevel } from "classic-level";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Op } from "../../../port/port.ts";
import { engine } from "../engine.ts";

const change = (key: string, value?: string): Op => ({
  bucket: "key",
  key: Buffer.from(key),
  value: value === undefined ? undefined : Buffer.from(value),
});

async function life(directory: string, ...ops: Op[]): Promise<void> {
  const store = await engine.open({ directory });
  await store.commit(ops);
  await store.close();
}

const logOf = (directory: string) => readdirSync(directory).find((name) => name.endsWith(".log"))!;

test("the older of two logs is not lost when LevelDB fails to read it", async () => {
  const parent = scratchDirectory("redo");
  const [source, directory] = [join(parent, "source"), join(parent, "store")];
  await life(source, change("gone", "0"), change("over", "0"));
  await life(source, change("old", "1"), change("both", "1"), change("gone"), change("over", "1"));
  cpSync(source, directory, { recursive: true });
  const older = join(directory, logOf(directory));
  await life(source, change("new", "2"), change("both", "2"));
  cpSync(join(source, logOf(source)), join(directory, logOf(source)));

  // To LevelDB a log that is not there is as one that it can't open.
  const { open } = ClassicLevel.prototype;
  const opening = vi.spyOn(ClassicLevel.prototype, "open");
  onTestFinished(() => opening.mockRestore());
  opening.mockImplementation(function (this: ClassicLevel, ...options) {
    rmSync(older, { force: true });
    return open.apply(this, options);
  });
  const store = await engine.open({ directory });
  const keys = ["gone", "over", "old", "both", "new"];
  const values = keys.map((key) => store.get("key", Buffer.from(key))?.toString());
  await store.close();
  expect(values).toEqual([undefined, "1", "1", "2", "2"]);
});
