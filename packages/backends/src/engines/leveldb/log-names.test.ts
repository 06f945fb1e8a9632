import { readdirSync } from "node:fs";
import { open } from "node:fs/promises";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { LogNames } from "./log-names.ts";
import { openStore } from "./open-store.ts";
import { settingsOf } from "./settings.ts";

test("the directory is synced once for each log, before its first write is acknowledged", async () => {
  const directory = scratchDirectory("log-names");
  const store = await openStore(directory, { ...settingsOf({}), writeBuffer: 100_000 });
  const names = await LogNames.open(directory);
  const handle = await open(directory);
  const newestLog = () =>
    readdirSync(directory)
      .filter((name) => name.endsWith(".log"))
      .sort()
      .at(-1);
  const synced: (string | undefined)[] = [];
  const sync = vi.spyOn(Object.getPrototypeOf(handle), "sync");
  sync.mockImplementation(async () => void synced.push(newestLog()));
  onTestFinished(async () => {
    sync.mockRestore();
    await Promise.all([handle.close(), names.close(), store.close()]);
  });
  for (let i = 0; i < 40; i++) {
    await names.durably(() => store.put(Buffer.of(i), Buffer.alloc(20_000), { sync: true }));
    expect(synced.at(-1)).toBe(newestLog());
  }
  expect(synced.length).toBeGreaterThan(3);
  expect(new Set(synced).size).toBe(synced.length);
});
