import { copyFileSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { engine } from "../engine.ts";
import { SYNC_STEP_BYTES, verifyWal } from "./verify-wal.ts";

const parent = scratchDirectory("wal");
const wal = join(parent, "journal");
let bytes: Buffer;

beforeAll(async () => {
  const directory = join(parent, "store");
  const store = await engine.open({ directory });
  // Without a reader, a background checkpoint may restart the journal between two commits.
  const view = await store.view();
  for (let commit = 0; commit < 20; commit++) {
    // One of them is larger than what is read at a time.
    const value = noise(commit === 10 ? 3_000_000 : 9_000, commit);
    await store.commit([{ bucket: "key", key: revisionKey(commit, 0), value }]);
  }
  copyFileSync(join(directory, "data.sqlite-wal"), wal);
  await view.close();
  await store.close();
  bytes = readFileSync(wal);
});

test("a whole journal, a cut one, an empty one and none pass", async () => {
  expect(bytes.length).toBeGreaterThan(20 * 9_000);
  await verifyWal(wal);
  for (const length of [0, 20, 32, 5_000, bytes.length - 1, bytes.length - 6_000]) {
    writeFileSync(wal, bytes.subarray(0, length));
    await verifyWal(wal);
  }
  await verifyWal(join(parent, "none"));
});

test("damage before commits that are whole is found", async () => {
  // A frame's page number, page count, salt and checksum, its page, and the header of the journal.
  for (const at of [0, 9, 17, 32, 40, 48, 60, 5_000, 9_001, 20_002, 50_003, 2_000_000]) {
    const damaged = Buffer.from(bytes);
    damaged[at]! ^= 0x55;
    writeFileSync(wal, damaged);
    await expect(verifyWal(wal), `byte ${at}`).rejects.toMatchObject({
      code: "CORRUPT",
      message: expect.stringContaining(wal),
    });
  }
});

test("damage in the last transaction passes: it may not have been acknowledged", async () => {
  const damaged = Buffer.from(bytes);
  damaged[bytes.length - 100]! ^= 0x55;
  writeFileSync(wal, damaged);
  await verifyWal(wal);
});

test("a long journal is synced while it is copied, and stays if any of these syncs fails", async () => {
  const directory = join(parent, "long");
  const store = await engine.open({ directory });
  const view = await store.view();
  const value = Buffer.alloc(2.25 * SYNC_STEP_BYTES);
  await store.commit([{ bucket: "key", key: revisionKey(1, 0), value }]);
  copyFileSync(join(directory, "data.sqlite-wal"), wal);
  await view.close();
  await store.close();
  const handle = await open(wal);
  const datasync = vi.spyOn(Object.getPrototypeOf(handle), "datasync");
  onTestFinished(() => datasync.mockRestore());
  const { ino, size } = await handle.stat().finally(() => handle.close());
  datasync.mockRejectedValueOnce(new Error("first"));
  await expect(verifyWal(wal)).rejects.toThrow("first");
  datasync.mockResolvedValueOnce(undefined).mockRejectedValueOnce(new Error("last"));
  await expect(verifyWal(wal)).rejects.toThrow("last");
  expect(statSync(wal).ino).toBe(ino);
  await verifyWal(wal);
  expect(statSync(wal).size).toBe(size);
});
