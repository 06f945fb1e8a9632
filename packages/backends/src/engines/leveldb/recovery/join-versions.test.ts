import { appendFileSync, cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise } from "@kvorum/conformance";
import { beforeAll, expect, test } from "vitest";
import { writeSealed } from "../../../shared/checksum/record-checksum.ts";
import { engine } from "../engine.ts";
import { logRecords } from "../format/log-format.ts";
import { Manifest } from "../format/manifest.ts";
import { readLiveFiles } from "../format/read-live-files.ts";
import { fragmentOf } from "../format/test-log.ts";
import { readVarint } from "../format/varint.ts";
import { FIRST_KEY, LAST_KEY, storedKey } from "../key-codec.ts";
import { LEVELDB_TABLE_BYTES } from "../limits.ts";
import { openStore } from "../open-store.ts";
import { partedKeys } from "./join-versions.ts";

const parent = scratchDirectory("parted");
/** A store with four versions of one key in two tables of a level, as snapshots have left it. */
const parted = join(parent, "parted");
const KEY = Buffer.from("consistent_index");
const STORED_KEY = storedKey("meta", KEY);
const VERSIONS = [1, 2, 3, 4].map((version) => noise(LEVELDB_TABLE_BYTES / 2 - 50_000, version));
const NEWEST = VERSIONS.at(-1)!;

beforeAll(async () => {
  const store = await openStore(parted);
  const last = storedKey("meta", Buffer.from("term"));
  // A table in level 2 and one in level 1, so that what follows is compacted through both.
  for (let i = 0; i < 2; i++) {
    await store.put(last, sealed(Buffer.from("term"), Buffer.alloc(1)));
    await store.compactRange(FIRST_KEY, FIRST_KEY);
  }
  for (const version of VERSIONS) {
    store.snapshot();
    const values = store.batch().put(STORED_KEY, sealed(KEY, version));
    await values.put(last, sealed(Buffer.from("term"), Buffer.alloc(1))).write();
  }
  await store.compactRange(FIRST_KEY, LAST_KEY);
  await store.close();
});

test("versions of a key that are split over tables are joined when a store is opened", async () => {
  const directory = copyOf(parted, "latent");
  expect(partedKeys((await readLiveFiles(directory))!)).toEqual([STORED_KEY]);
  await expectNewest(directory);
});

test("an older version in an upper level gives way to the newest one", async () => {
  const directory = copyOf(parted, "wrong");
  const { tables } = (await readLiveFiles(directory))!;
  const newest = Math.min(
    ...[...tables.values()]
      .filter(({ largest }) => largest.equals(STORED_KEY))
      .map(({ number }) => number),
  );
  moveDown(directory, newest);
  const store = await openStore(directory);
  expect(store.getSync(STORED_KEY)?.equals(sealed(KEY, NEWEST))).toBe(false);
  await store.close();
  await expectNewest(directory);
});

async function expectNewest(directory: string): Promise<void> {
  const store = await engine.open({ directory });
  expect(NEWEST.equals(store.get("meta", KEY)!)).toBe(true);
  await store.close();
  const live = (await readLiveFiles(directory))!;
  expect(partedKeys(live)).toEqual([]);
  const holding = [...live.tables.values()].filter(({ smallest, largest }) => {
    return smallest.compare(STORED_KEY) <= 0 && largest.compare(STORED_KEY) >= 0;
  });
  expect(holding).toHaveLength(1);
}

function copyOf(source: string, name: string): string {
  cpSync(source, join(parent, name), { recursive: true });
  return join(parent, name);
}

function sealed(key: Buffer, value: Buffer): Buffer {
  const stored = Buffer.alloc(value.length + 4);
  writeSealed(stored, 0, { bucket: "meta", key, value });
  return stored;
}

/** Moves a table one level down, as a compaction does that finds nothing to merge it with. */
function moveDown(directory: string, table: number): void {
  const { file } = Manifest.open(directory)!;
  for (const edit of logRecords(readFileSync(file))) {
    for (let at = 0; at < edit.length; at++) {
      const number = readVarint(edit, at + 2);
      if (edit[at] !== 7 || edit[at + 1]! > 6 || number.value !== table) continue;
      let { next } = readVarint(edit, number.next);
      for (let keys = 0; keys < 2; keys++) {
        const length = readVarint(edit, next);
        next = length.next + length.value;
      }
      const level = edit[at + 1]!;
      const added = Buffer.from(edit.subarray(at, next));
      added[1] = level + 1;
      const removed = Buffer.concat([Buffer.of(6, level), edit.subarray(at + 2, number.next)]);
      appendFileSync(file, fragmentOf(Buffer.concat([removed, added])));
      return;
    }
  }
  throw new Error(`no table ${table}`);
}
