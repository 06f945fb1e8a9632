import * as fs from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeEach, expect, test } from "vitest";
import type { FastBackend, FastView } from "../port/fast-paths.ts";
import { ChunkMemory } from "../snapshot/boltfile/chunk-memory.ts";
import { readPieces } from "../snapshot/filestream/read-pieces.ts";
import { endMark, waitMark } from "../snapshot/filestream/write-pieces.ts";
import { defineEngine } from "./define-engine.ts";

let directory: string;
let warnings: string[];
let beforeScan: Promise<void>;
let afterCopy: (into: string) => void;
let isWhole: ((path: string) => boolean | Promise<boolean>) | undefined;
let scans: number;
beforeEach(() => {
  directory = scratchDirectory("copies");
  warnings = [];
  afterCopy = () => {};
  isWhole = undefined;
  scans = 0;
  beforeScan = Promise.resolve();
});

const records = () => fs.readdirSync(directory).filter((name) => /^[0-9a-f]+$/.test(name));

// Each record of bucket "key" is a file.
const engine = defineEngine({
  name: "linked",
  fileForm: "1",
  keyBytesMax: 100,
  open: () => ({
    ...(isWhole && { isWhole }),
    get: () => undefined,
    async *scan(bucket, { start }) {
      scans++;
      await beforeScan;
      for (const name of bucket === "key" ? records().sort() : []) {
        const key = Buffer.from(name, "hex");
        if (key.compare(start) >= 0) yield [key, fs.readFileSync(join(directory, name))];
      }
    },
    async write(ops) {
      for (const { key, value } of ops) {
        fs.writeFileSync(join(directory, Buffer.from(key).toString("hex")), value!);
      }
    },
    copy(into) {
      fs.mkdirSync(into);
      for (const name of records()) fs.linkSync(join(directory, name), join(into, name));
      afterCopy(into);
    },
  }),
});

async function open(): Promise<FastBackend> {
  const store = await engine.open({ directory, warn: (message) => warnings.push(message) });
  await store.commit([1, 2].map((i) => ({ bucket: "key", key: Buffer.of(i), value: VALUE })));
  return store;
}

const VALUE = Buffer.alloc(700_000, "value");

async function bytesOf(view: FastView): Promise<number> {
  let bytes = 0;
  for await (const chunk of view.files!(new ChunkMemory())) bytes += chunk.length;
  return bytes;
}

test("a store is copied only on request, and the copy is removed with the view or the store", async () => {
  const store = await open();
  expect((await store.view()).files).toBeUndefined();
  const [first, second] = [await store.view({ files: true }), await store.view({ files: true })];
  expect(await bytesOf(second)).toBeGreaterThan(2 * VALUE.length);
  await first.close();
  expect(fs.readdirSync(directory)).toEqual(["01", "02", "kvorum-copy-2"]);
  await store.close();
  expect(fs.readdirSync(directory)).toEqual(["01", "02"]);
});

test.each([
  ["has no check", undefined],
  ["doubts the last file", (path: string) => !path.endsWith("02")],
  ["returns nothing", (() => {}) as () => never],
])("a stream of files with a corrupt record fails, if the store %s", async (_, check) => {
  isWhole = check;
  const store = await open();
  fs.writeFileSync(join(directory, "02"), "damage", { flag: "r+" });
  const view = await store.view({ files: true });
  await expect(bytesOf(view)).rejects.toMatchObject({ code: "CORRUPT" });
  await store.close();
});

test.each([true, false])("records are scanned only after a doubt: whole is %s", async (verdict) => {
  const asked: string[] = [];
  isWhole = (path) => asked.push(path) > 0 && verdict;
  const store = await open();
  expect(await bytesOf(await store.view({ files: true }))).toBeGreaterThan(2 * VALUE.length);
  expect(scans > 0).toBe(!verdict);
  const names = verdict ? ["01", "02"] : ["01"];
  expect(asked).toEqual(names.map((name) => join(directory, "kvorum-copy-1", name)));
  await store.close();
});

test("an error of the store's check ends the stream, and names the file", async () => {
  isWhole = () => Promise.reject(new Error("can't read"));
  const store = await open();
  await expect(bytesOf(await store.view({ files: true }))).rejects.toThrow(/01.*can't read/);
  await store.close();
});

test("the copy stays until the check of its file has ended", async () => {
  let wasThere: boolean | undefined;
  isWhole = async (path) => {
    await delay(50);
    wasThere = fs.existsSync(path);
    return true;
  };
  const store = await open();
  for await (const _ of (await store.view({ files: true })).files!(new ChunkMemory())) break;
  await store.close();
  expect(wasThere).toBe(true);
});

test.each(["scan", "check"])(
  "a %s that outlasts the files does not leave the stream silent",
  async (kind) => {
    if (kind === "check") isWhole = () => beforeScan.then(() => true);
    const store = await open();
    const view = await store.view({ files: true });
    let goOn = () => {};
    beforeScan = new Promise((resolve) => {
      goOn = resolve;
    });
    const chunks: Buffer[] = [];
    for await (const chunk of view.files!(new ChunkMemory())) {
      chunks.push(chunk);
      if (chunk.equals(waitMark())) goOn();
    }
    let rest = Buffer.concat([...chunks, endMark()]);
    const read = async (count: number) => {
      const bytes = rest.subarray(0, count);
      rest = rest.subarray(count);
      return bytes;
    };
    const names = new Set<string>();
    for await (const { name } of readPieces({ read, end: async () => {} })) names.add(name);
    expect([...names]).toEqual(["01", "02"]);
    await store.close();
  },
);

test("a copy that a killed process has left is removed by the next start", async () => {
  fs.mkdirSync(join(directory, "kvorum-copy-1"));
  await (await open()).close();
  expect(fs.readdirSync(directory)).toEqual(["01", "02"]);
});

test.each([
  ["no space left", () => fs.writeFileSync(join(directory, "no space left", "x"), "")],
  ["is no file with a name", (into: string) => fs.mkdirSync(join(into, "inner"))],
])("a copy that fails leaves a view for records, and a warning: %s", async (reason, fault) => {
  afterCopy = fault;
  const store = await open();
  expect((await store.view({ files: true })).files).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining(reason)]);
  expect(fs.readdirSync(directory)).toEqual(["01", "02"]);
  await store.close();
});
