import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { collectNow } from "../conformance/context.js";
import { revisionKey } from "../conformance/model.js";
import type { Op } from "../port.js";
import { engine } from "./engine.js";

let parent: string;
let directory: string;
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), "kvorum-filling-"));
  directory = join(parent, "db");
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(parent, { recursive: true });
});

const part = (from: number): Op[] =>
  Array.from({ length: 200 }, (_, i) => {
    const value = Buffer.alloc(i % 2 === 0 ? 50 : 9_000, `${from + i} `);
    return { bucket: "key", key: revisionKey(from + i, 0), value };
  });

async function spyOnSyncs() {
  const handle = await open(parent, "r");
  await handle.close();
  return vi.spyOn(Object.getPrototypeOf(handle), "datasync");
}

test("a store is filled without a journal, and then opens like every other", async () => {
  const filling = await engine.openToFill!({ directory });
  for (const from of [0, 200]) await filling.commit(part(from));
  expect(readdirSync(directory)).toEqual(["data.sqlite"]);
  await filling.close();
  const warn = vi.fn();
  const store = await engine.open({ directory, warn });
  await store.commit(part(400));
  const values = [0, 200, 400].flatMap(part).map(({ value }) => Buffer.from(value!).toString());
  expect((await collectNow(store, "key")).map(([, value]) => value)).toEqual(values);
  expect(readdirSync(directory)).toContain("data.sqlite-wal");
  expect(warn).not.toHaveBeenCalled();
  await store.close();
});

test("closing it syncs the file as it is in the end", async () => {
  const file = join(directory, "data.sqlite");
  let synced: Buffer | undefined;
  (await spyOnSyncs()).mockImplementation(async () => {
    synced = readFileSync(file);
  });
  const filling = await engine.openToFill!({ directory });
  await filling.close();
  expect(synced?.equals(readFileSync(file))).toBe(true);
});

// After a failed sync the next one may succeed, though the pages never reached the disk.
test("a sync that fails is told, whichever it was", async () => {
  const failure = Object.assign(new Error("EIO: i/o error, fdatasync"), { code: "EIO" });
  (await spyOnSyncs()).mockRejectedValueOnce(failure);
  const filling = await engine.openToFill!({ directory });
  await filling.commit(part(0));
  await expect(filling.commit(part(200))).rejects.toMatchObject({ code: "IO" });
  await expect(filling.close()).rejects.toMatchObject({ code: "IO" });
});
