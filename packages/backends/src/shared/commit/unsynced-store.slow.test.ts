import { existsSync, readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, revisionKey } from "@kvorum/conformance";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { engine as lmdb } from "../../engines/lmdb/engine.ts";
import { engine as sqlite } from "../../engines/sqlite/engine.ts";
import type { Op } from "../../port/port.ts";
import { packedOf } from "../scan/packed-batch.ts";

let parent: string;
let directory: string;
beforeEach(() => {
  parent = realpathSync(scratchDirectory("filling"));
  directory = join(parent, "db");
});
afterEach(() => {
  vi.restoreAllMocks();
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

test("a store of sqlite is filled without a journal, and has one afterwards", async () => {
  const filling = await sqlite.openToFill!({ directory });
  await filling.commit(part(0));
  expect(readdirSync(directory)).toEqual(["data.sqlite"]);
  await filling.close();
  const store = await sqlite.open({ directory });
  await store.commit(part(200));
  expect(readdirSync(directory)).toContain("data.sqlite-wal");
  await store.close();
});

const OPEN_FILES = "/proc/self/fd";
const listsOpenFiles = existsSync(OPEN_FILES);
if (!listsOpenFiles) console.log(`skipped: what a filled store leaves open: no ${OPEN_FILES}`);

// The next one to open the file would share LMDB's environment, and sync nothing either.
test.skipIf(!listsOpenFiles)("a filled store of lmdb leaves no file open", async () => {
  const ownFiles = () =>
    readdirSync(OPEN_FILES)
      .map((name) => join(OPEN_FILES, name))
      .filter((link) => existsSync(link) && readlinkSync(link).startsWith(directory));
  const filling = await lmdb.openToFill!({ directory });
  await filling.commit(part(0));
  expect(ownFiles()).not.toEqual([]);
  await filling.close();
  expect(ownFiles()).toEqual([]);
});

describe.each([
  { engine: lmdb, name: "data.000001.mdb" },
  { engine: sqlite, name: "data.sqlite" },
])("a store of $engine.name that is filled", ({ engine, name }) => {
  test("opens like every other", async () => {
    const filling = await engine.openToFill!({ directory });
    await filling.commit(part(0));
    const ops = part(200);
    const records = packedOf({
      keys: ops.map(({ key }) => key),
      values: ops.map(({ value }) => value!),
    });
    const parts = filling.commitInParts!(0);
    parts.addRecords("key", records);
    records.bytes.fill(0);
    await parts.commit();
    await filling.close();
    const warn = vi.fn();
    const store = await engine.open({ directory, warn });
    await store.commit(part(400));
    const values = [0, 200, 400].flatMap(part).map(({ value }) => Buffer.from(value!).toString());
    expect((await collectNow(store, "key")).map(([, value]) => value)).toEqual(values);
    expect(warn).not.toHaveBeenCalled();
    await store.close();
  });

  test("closing it syncs the file as it is in the end", async () => {
    const file = join(directory, name);
    let synced: Buffer | undefined;
    (await spyOnSyncs()).mockImplementation(async () => {
      synced = readFileSync(file);
    });
    const filling = await engine.openToFill!({ directory });
    await filling.close();
    expect(synced?.equals(readFileSync(file))).toBe(true);
  });

  // After a failed sync the next one may succeed, though the pages never reached the disk.
  test("any sync that fails is reported", async () => {
    const failure = Object.assign(new Error("EIO: i/o error, fdatasync"), { code: "EIO" });
    (await spyOnSyncs()).mockRejectedValueOnce(failure);
    const filling = await engine.openToFill!({ directory });
    await filling.commit(part(0));
    await expect(filling.commit(part(200))).rejects.toMatchObject({ code: "IO" });
    await expect(filling.close()).rejects.toMatchObject({ code: "IO" });
  });
});
