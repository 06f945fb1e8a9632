import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { assertRecords, collectNow, Model, noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test, vi } from "vitest";
import { defineEngine } from "../../define/define-engine.ts";
import { loadEngine } from "../../engines/load-engine.ts";
import type { FastEngine } from "../../port/fast-paths.ts";
import type { Op } from "../../port/port.ts";
import { textOf } from "./test-values.ts";

const NAMES = ["lmdb", "leveldb", "sqlite"];

/** Those of `defineEngine`: with threads of its own, with none, and with Kvorum's. */
const byLibrary = (name: string) =>
  fileURLToPath(new URL(`../../engines/${name}/by-library.ts`, import.meta.url));

function newDirectory(): string {
  const parent = scratchDirectory("values");
  return join(parent, "store");
}

/** Whether a part of the value stands in a file as it is; a page may end within any one. */
function isOnDisk(directory: string, value: Buffer): boolean {
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => readFileSync(join(directory, name)))
    .some((file) => [0, 200, 400].some((at) => file.includes(value.subarray(at, at + 40))));
}

test.each(NAMES)("%s reads both forms, whichever way and setting wrote them", async (name) => {
  const directory = newDirectory();
  const model = new Model();
  const written: Op[] = [];
  const turns = [name, `${name}?values=zstd`, `${byLibrary(name)}?values=zstd`, name];
  for (const [main, backend] of turns.entries()) {
    const values = [600, 0, 255, 3_000, 9_000, 1_500_000].map((n) => textOf(n, n + main));
    // The texts overlap, and this one is searched for.
    values[0]!.reverse();
    values.push(noise(3_000, main), Buffer.alloc(100_000));
    const ops = values.map((value, i): Op => ({ bucket: "key", key: revisionKey(main, i), value }));
    ops.push({ bucket: "key", key: Buffer.alloc(2_000, main), value: textOf(900, main) });
    const store = await (await loadEngine(backend)).open({ directory });
    onTestFinished(() => store.close());
    await store.commit(ops);
    model.apply(ops);
    written.push(...ops);
    if (main === 1) await store.defragment(() => {});
    assertRecords(await collectNow(store, "key"), model.scan("key"));
    for (const { key, value } of written) {
      expect(Buffer.compare(store.get("key", key)!, value!), backend).toBe(0);
    }
    await store.close();
    expect(isOnDisk(directory, values[0]!), backend).toBe(backend === name);
  }
});

test.each(NAMES)("%s compresses a snapshot that it is filled with", async (name) => {
  const directory = newDirectory();
  const engine: FastEngine = await loadEngine(`${name}?values=zstd`);
  const op = { bucket: "key", key: revisionKey(1, 0), value: textOf(600, 1) } as const;
  const filling = await engine.openToFill!({ directory });
  await filling.commit([op]);
  await filling.close();
  expect(isOnDisk(directory, op.value)).toBe(false);
  const store = await engine.open({ directory });
  onTestFinished(() => store.close());
  expect(store.get("key", op.key)).toEqual(op.value);
});

test.each([...NAMES, byLibrary("sqlite")])("only zstd needs version 3 (%#)", async (name) => {
  expect((await loadEngine(`${name}?values=zstd`)).formatVersion).toBe(3);
  expect((await loadEngine(`${name}?values=plain`)).formatVersion ?? 1).toBeLessThan(3);
  await expect(loadEngine(`${name}?values=gzip`)).rejects.toThrow(
    'its setting "values" is one of plain, zstd, not "gzip"',
  );
});

test("an engine's own setting of that name stays its own", async () => {
  const open = vi.fn(() => ({ get: () => undefined, write() {}, scan: () => [] }));
  const engine = defineEngine({ name: "mine", settings: { values: "json" }, open });
  const configured = engine.configure!({ values: "zstd" });
  await (await configured.open({ directory: newDirectory() })).close();
  expect(configured.formatVersion).toBeUndefined();
  expect(open).toHaveBeenCalledWith(expect.objectContaining({ settings: { values: "zstd" } }));
});
