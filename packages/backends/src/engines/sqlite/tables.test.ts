import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { assertRecords, collectNow, Model, noise, revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import { BUCKETS, type Op } from "../../port/port.ts";
import { openConnection } from "./connection.ts";
import { engine } from "./engine.ts";
import { TestStore } from "./test-store.ts";

const seed = testSeed();
const random = createPrng(seed);
const parent = scratchDirectory("sqlite-tables");

/** Around the size from which on a value stands apart, and beyond a page. */
const SIZES = [0, 100, 695, 696, 697, 5_000, 20_000];

test("no large value is left behind, whoever replaces or deletes it", () => {
  const store = new TestStore(join(parent, "left.sqlite"));
  const count = (query: string) => store.writer.prepare(query).pluck().get();
  for (let round = 0; round < 25; round++) {
    const records = Array.from({ length: 20 }, (): [Buffer, Buffer] => {
      const key = revisionKey(random.below(60), 0);
      return [key, noise(SIZES[random.below(SIZES.length)]!, round)];
    });
    if (random.below(3) === 0) store.putByStatement("key", records);
    else store.put("key", records);
    const keys = store.keys("key").filter(() => random.below(4) === 0);
    if (random.below(2) === 0) store.delete("key", keys);
    else for (const key of keys) store.writer.prepare('DELETE FROM "key" WHERE key = ?').run(key);
    expect(count("SELECT count(*) FROM key_values"), `seed ${seed}`).toBe(
      count("SELECT count(*) FROM key_records WHERE typeof(value) = 'integer'"),
    );
    expect(store.scan("key"), `seed ${seed}`).toBe(store.select("key"));
  }
  store.put("key", [[revisionKey(60, 0), noise(Math.max(...SIZES), 0)]]);
  expect(count("SELECT count(*) FROM key_values")).toBeGreaterThan(0);
  store.delete("key", store.keys("key"));
  expect(count("SELECT count(*) FROM key_values")).toBe(0);
  store.close();
});

test("a store of an older release opens with all that it has, and takes changes", async () => {
  const directory = join(parent, "older");
  mkdirSync(directory);
  const file = join(directory, "data.sqlite");
  const connection = openConnection(file);
  for (const bucket of BUCKETS) {
    const columns = "key BLOB PRIMARY KEY, value BLOB NOT NULL";
    connection.exec(`CREATE TABLE "${bucket}" (${columns}) WITHOUT ROWID`);
  }
  connection.close();
  const older = new TestStore(file);
  const records = SIZES.map((size, i): [Buffer, Buffer] => [revisionKey(i, 0), noise(size, i)]);
  older.putByStatement("key", records);
  older.close();

  const model = new Model();
  model.apply(records.map(([key, value]): Op => ({ bucket: "key", key, value })));
  for (let round = 0; round < 3; round++) {
    const store = await engine.open({ directory, warn: expect.unreachable });
    assertRecords(await collectNow(store, "key"), model.scan("key"));
    for (const [key, value] of records.slice(2 * round))
      expect(store.get("key", key)).toEqual(value);
    const ops = [0, 1].map((i): Op => {
      return {
        bucket: "key",
        key: revisionKey(2 * round + i, 0),
        value: i === 0 ? undefined : noise(3_000, round),
      };
    });
    await store.commit(ops);
    model.apply(ops);
    await store.close();
  }
});

test("a query for whole values goes on while a member runs", async () => {
  const directory = join(parent, "query");
  const store = await engine.open({ directory });
  const value = noise(9_000, 1);
  await store.commit([{ bucket: "key", key: revisionKey(1, 0), value }]);
  const connection = openConnection(join(directory, "data.sqlite"));
  const [row] = connection.prepare('SELECT * FROM "key"').all() as [{ key: Buffer; value: Buffer }];
  expect(Object.keys(row)).toEqual(["key", "value"]);
  expect(row.value.subarray(0, -4).equals(value)).toBe(true);
  connection.close();
  await store.close();
});
