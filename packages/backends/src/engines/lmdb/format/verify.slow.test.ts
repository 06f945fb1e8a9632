import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bytesToLatin1, createPrng, latin1ToBytes } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { assertRecords, collectNow, Model, noise, revisionKey } from "@kvorum/conformance";
import { beforeAll, expect, test } from "vitest";
import { BackendError, type Op } from "../../../port/port.ts";
import { BatchMemory } from "../../../shared/scan/batch-memory.ts";
import { engine } from "../engine.ts";
import { FileView } from "./file-view.ts";
import { KIND, LEAF } from "./page-format.ts";
import { verifyDataFile } from "./test-verify.ts";

const seed = testSeed();
const parent = scratchDirectory("lmdb");
const directory = join(parent, "whole");
const file = join(directory, "data.000001.mdb");
const damagedDirectory = join(parent, "damaged");
const damagedFile = join(damagedDirectory, "data.000001.mdb");
const model = new Model();

/** Trees of three levels, overflow pages, free pages, and changes in the middle. */
beforeAll(async () => {
  mkdirSync(damagedDirectory);
  const store = await engine.open({ directory });
  const commits: Op[][] = [];
  for (let commit = 0; commit < 8; commit++) {
    const ops: Op[] = [];
    for (let sub = 0; sub < 250; sub++) {
      const length = sub % 50 === 0 ? 9_000 : (sub * 37) % 500;
      const bucket = sub % 7 === 0 ? "lease" : "key";
      ops.push({ bucket, key: revisionKey(commit, sub), value: noise(length, sub) });
    }
    commits.push(ops);
  }
  commits.push(commits[2]!.map((op): Op => ({ ...op, value: undefined })));
  commits.push(commits[5]!.map((op): Op => ({ ...op, value: noise(100, 5) })));
  for (const ops of commits) {
    await store.commit(ops);
    model.apply(ops);
  }
  await store.close();
});

test("whole files pass, also an empty one and none", () => {
  verifyDataFile(file);
  writeFileSync(damagedFile, "");
  verifyDataFile(damagedFile);
  verifyDataFile(join(parent, "none"));
});

test("a record that was put twice in a commit may hold more pages than it takes", async () => {
  const twice = join(parent, "twice");
  const put = (length: number): Op => {
    return { bucket: "lease", key: Buffer.from("k"), value: noise(length, 1) };
  };
  const store = await engine.open({ directory: twice });
  await store.commit([put(9_000), put(2_400)]);
  const expected = [[put(0).key, noise(2_400, 1)].map((bytes) => bytesToLatin1(bytes!))];
  expect(await collectNow(store, "lease")).toEqual(expected);
  await store.close();
  const again = await engine.open({ directory: twice });
  expect(await collectNow(again, "lease")).toEqual(expected);
  await again.close();
});

test("a file that was cut is found", () => {
  const bytes = readFileSync(file);
  writeFileSync(damagedFile, bytes.subarray(0, bytes.length >> 1));
  expect(() => verifyDataFile(damagedFile)).toThrow(BackendError);
});

test("a read before the end of the check waits for it, or verifies its own pages", async () => {
  const whole = await engine.open({ directory });
  const [key, value] = model.scan("key")[300]!;
  expect(bytesToLatin1(whole.get("key", latin1ToBytes(key))!)).toBe(value);
  await whole.close();
  // The high byte of the length of a key in a page of the largest table, which is verified later; all copies of it,
  // because some stand in pages that are free.
  const bytes = readFileSync(file);
  const wanted = latin1ToBytes(key);
  for (let at = bytes.indexOf(wanted); at >= 0; at = bytes.indexOf(wanted, at + 1)) {
    bytes[at - 1]! ^= 0xff;
  }
  writeFileSync(damagedFile, bytes);
  rmSync(`${damagedFile}-lock`, { force: true });
  const isCorrupt = { code: "CORRUPT", message: expect.stringContaining(damagedFile) };
  const early = await engine.open({ directory: damagedDirectory });
  expect(() => early.get("key", latin1ToBytes(key))).toThrow(BackendError);
  await early.close();
  const writing = await engine.open({ directory: damagedDirectory });
  const op: Op = { bucket: "meta", key: Buffer.of(1), value: Buffer.of(2) };
  await expect(writing.commit([op])).rejects.toMatchObject(isCorrupt);
  expect(() => writing.stat()).toThrow(BackendError);
  await writing.close();
  expect(readFileSync(damagedFile).equals(bytes)).toBe(true);
});

/** Copies the file, and hides the last record of each page that has `key`. */
function shortenPagesWith(key: string, source = file): void {
  const bytes = readFileSync(source);
  const wanted = latin1ToBytes(key);
  for (let page = 2 * 4_096; page < bytes.length; page += 4_096) {
    const isLeaf = (bytes.readUInt16LE(page + 18) & KIND) === LEAF;
    if (!isLeaf || !bytes.subarray(page, page + 4_096).includes(Buffer.from(wanted))) continue;
    bytes.writeUInt16LE(bytes.readUInt16LE(page + 20) - 2, page + 20);
  }
  writeFileSync(damagedFile, bytes);
  rmSync(`${damagedFile}-lock`, { force: true });
}

test("an early get reads only its own pages, and calls no hidden record absent", async () => {
  const records = model.scan("key");
  shortenPagesWith(records[300]![0]);
  const store = await engine.open({ directory: damagedDirectory });
  const read = ([key]: readonly string[]) => [
    key,
    bytesToLatin1(store.get("key", latin1ToBytes(key!))!),
  ];
  expect(records.slice(400).map(read)).toEqual(records.slice(400));
  expect(() => records.map(read)).toThrow(BackendError);
  await store.close();
});

test("an early scan from a key verifies its own part, and no other", () => {
  const records = model.scan("key");
  shortenPagesWith(records[300]![0]);
  const view = new FileView({ file: damagedFile, isVerified: false });
  const countFrom = (first: number) => {
    const batches = view.scan(
      "key",
      { start: latin1ToBytes(records[first]![0]) },
      new BatchMemory(),
    );
    return [...batches].reduce((sum, { count }) => sum + count, 0);
  };
  expect(countFrom(400)).toBe(records.length - 400);
  expect(() => countFrom(200)).toThrow(BackendError);
  view.close();
});

test.each([undefined, revisionKey(9_000, 0)])(
  "an early scan gives no batch that lacks a hidden record (%#)",
  async (end) => {
    const long = scratchDirectory("long");
    const written = await engine.open({ directory: long });
    const keys = Array.from({ length: 8_000 }, (_, i) => revisionKey(i, 0));
    await written.commit(keys.map((key, i): Op => ({ bucket: "key", key, value: noise(900, i) })));
    await written.close();
    shortenPagesWith(bytesToLatin1(keys[20]!), join(long, "data.000001.mdb"));
    const store = await engine.open({ directory: damagedDirectory });
    const firstBatch = async () => {
      const view = await store.view();
      for await (const batch of view.scan("key", { start: keys[1], end })) return batch.keys.length;
      return 0;
    };
    await expect(firstBatch().finally(() => store.close())).rejects.toMatchObject({
      code: "CORRUPT",
    });
  },
);

test("a store with a flipped bit reports it or reads correctly, and never crashes the process", async () => {
  const prng = createPrng(seed);
  const bytes = readFileSync(file);
  let reported = 0;
  for (let round = 0; round < 30; round++) {
    rmSync(`${damagedFile}-lock`, { force: true });
    // Every other time in the first bytes of a page, where its structure stands.
    const page = prng.below(Math.floor(bytes.length / 4_096)) * 4_096;
    const at = page + (round % 2 === 0 ? prng.below(64) : prng.below(4_096));
    const damaged = Buffer.from(bytes);
    damaged[at]! ^= 1 << prng.below(8);
    writeFileSync(damagedFile, damaged);
    try {
      const store = await engine.open({ directory: damagedDirectory });
      try {
        for (const bucket of ["key", "lease"] as const) {
          assertRecords(await collectNow(store, bucket), model.scan(bucket), `byte ${at}`);
        }
      } finally {
        await store.close();
      }
    } catch (error) {
      if (!(error instanceof BackendError)) throw error;
      expect(error.code).toBe("CORRUPT");
      expect(error.message).toContain(damagedFile);
      reported++;
    }
  }
  expect(reported).toBeGreaterThan(7);
});
