import { createPrng } from "@kvorum/base";
import { testSeeds } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { cacheGrowth } from "../limits.ts";
import { encodeKeyValue } from "../record/key-value.ts";
import { RecordArena, type RecordLocation, SlabPool } from "../record/record-arena.ts";
import { LatestRecords } from "./latest-records.ts";

const RUNS = 8;
const STEPS = 20_000;

function recordOf(key: Buffer, valueBytes: number, fill: number): Buffer {
  const value = Buffer.alloc(valueBytes, fill);
  return encodeKeyValue({
    key,
    value,
    createRevision: 1,
    modRevision: 1 + fill,
    version: 1,
    lease: 0n,
  });
}

const arena = new RecordArena(new SlabPool());

/** Until the next call. */
function placeOf(record: Buffer): RecordLocation {
  arena.release();
  const place = arena.place(arena.reserve(record.length));
  place.bytes.set(record, place.start);
  return place;
}

function get(cache: LatestRecords, key: Uint8Array): Buffer | undefined {
  const bytes = Buffer.concat([Buffer.from("<"), key, Buffer.from(">")]);
  if (!cache.find(bytes, 1, 1 + key.length)) return undefined;
  return Buffer.from(cache.bytes.subarray(cache.start, cache.end));
}

/** What it finds is always the newest, whatever it has dropped; and it keeps what there is room for. */
test("agrees with a map", () => {
  // The rings grow after they have wrapped, too.
  const startBytes = vi.spyOn(cacheGrowth, "startBytes", "get").mockReturnValue(500 as never);
  onTestFinished(() => startBytes.mockRestore());
  for (const seed of testSeeds(RUNS)) {
    const random = createPrng(seed);
    const below = (count: number) => random.below(count);
    const cache = new LatestRecords([1_001, 9_000, 70_001, 1_000_000][seed % 4]!);
    const newest = new Map<string, Buffer>();
    const keys = 1 + below(600);
    const entries = new Map<string, number | undefined>();
    let hits = 0;
    let knownEntries = 0;
    for (let step = 0; step < STEPS; step++) {
      if (step % 1_000 === 0 && seed % 8 < 4) cache.clear();
      const number = below(keys);
      const key = Buffer.from(`key ${number}`.padEnd(number % 7 === 0 ? 200 : 4, "."));
      const held = get(cache, key);
      if (held !== undefined) {
        hits++;
        const expected = newest.get(key.toString());
        // An assertion each step would take most of the time.
        if (expected === undefined || !held.equals(expected)) {
          expect(held, `KVORUM_SEED=${seed} step ${step}`).toEqual(expected);
        }
      }
      const kind = below(10);
      const record = recordOf(key, below(below(4) === 0 ? 1_200 : 40), step % 251);
      if (kind < 5 && held === undefined) {
        newest.set(key.toString(), record);
        cache.add(key, record);
      } else if (kind < 8) {
        const isNew = !newest.has(key.toString());
        newest.set(key.toString(), record);
        const known = cache.seek(key);
        if (isNew) {
          cache.putSought(key, placeOf(record), undefined);
          entries.delete(key.toString());
          continue;
        }
        expect(known === undefined || known === entries.get(key.toString())).toBe(true);
        if (known !== undefined) knownEntries++;
        const entry = step % 3 === 0 ? undefined : ~step;
        entries.set(key.toString(), entry);
        cache.putSought(key, placeOf(record), entry);
      } else if (kind < 9) {
        newest.delete(key.toString());
        entries.delete(key.toString());
        cache.remove(key, 0, key.length);
      }
    }
    expect(hits).toBeGreaterThan(0);
    expect(knownEntries).toBeGreaterThan(0);
  }
});

test("keeps all records while there is room, then drops the oldest", () => {
  const key = (i: number) => Buffer.from(`key-${String(i).padStart(8, "0")}`);
  const cache = new LatestRecords(100_000);
  // 12 bytes of head, 14 of key, 8 of revisions and version, 62 of value.
  for (let i = 0; i < 2_500; i++) {
    cache.add(key(i), recordOf(key(i), 60, i % 200));
  }
  const held = Array.from({ length: 2_500 }, (_, i) => get(cache, key(i)) !== undefined);
  const firstHeld = held.indexOf(true);
  expect(held.slice(firstHeld).every(Boolean)).toBe(true);
  expect(held.length - firstHeld).toBe(cache.count);
  expect(cache.count).toBeGreaterThan(900);
  expect(cache.count).toBeLessThan(1_100);
});

function put(cache: LatestRecords, key: Buffer, record: Buffer, entry?: number): void {
  cache.seek(key);
  cache.putSought(key, placeOf(record), entry);
}

test("caches a large value from its first read, and before that only its index entry", () => {
  const cache = new LatestRecords(100_000);
  const key = Buffer.from("key");
  const entry = -2;
  put(cache, key, recordOf(key, 600, 1));
  expect(cache.count).toBe(0);
  put(cache, key, recordOf(key, 600, 2), entry);
  expect(get(cache, key)).toBeUndefined();
  expect(cache.seek(key)).toBe(entry);
  cache.add(key, recordOf(key, 600, 2));
  expect(cache.seek(key)).toBe(entry);
  for (const valueBytes of [50, 3_000]) {
    put(cache, key, recordOf(key, valueBytes, 3), entry);
    expect(get(cache, key)).toEqual(recordOf(key, valueBytes, 3));
  }
  expect(cache.count).toBe(1);
  cache.clear();
  expect([cache.count, get(cache, key), cache.seek(key)]).toEqual([0, undefined, undefined]);
});

test("holds a small value from its second put on", () => {
  const cache = new LatestRecords(100_000);
  const key = Buffer.from("key");
  put(cache, key, recordOf(key, 60, 1));
  expect(get(cache, key)).toBeUndefined();
  put(cache, key, recordOf(key, 60, 2), -2);
  expect(get(cache, key)).toEqual(recordOf(key, 60, 2));
});

test("large values that are only written displace nothing", () => {
  const cache = new LatestRecords(100_000);
  const read = Buffer.from("read");
  cache.add(read, recordOf(read, 60, 1));
  for (let i = 0; i < 300; i++) {
    const key = Buffer.from(`written ${i}`);
    put(cache, key, recordOf(key, 2_000, 0), -2);
  }
  expect(get(cache, read)).toEqual(recordOf(read, 60, 1));
});

test("knows a bounded number of keys that are only written, and the last of them", () => {
  const cache = new LatestRecords(256_000);
  const key = (i: number) => Buffer.from(`key ${i}`);
  const entry = -2;
  for (let i = 0; i < 50_000; i++) put(cache, key(i), recordOf(key(i), 600, 0), entry);
  expect(cache.count).toBe(1_000);
  expect([48_999, 49_000].map((i) => cache.seek(key(i)))).toEqual([undefined, entry]);
});

test("keeps neither what is too large nor what does not begin with its key", () => {
  const cache = new LatestRecords(4_000);
  const key = Buffer.from("k");
  cache.add(key, recordOf(key, 990, 1));
  expect(cache.count).toBe(0);
  cache.add(key, recordOf(Buffer.from("longer"), 10, 1));
  cache.add(key, Buffer.from([0x10, 1, 0x0a, 1, 0x6b]));
  cache.add(Buffer.alloc(0), Buffer.from([0x10, 1]));
  expect(cache.count).toBe(0);
  cache.add(key, recordOf(key, 900, 1));
  expect(get(cache, key)).toEqual(recordOf(key, 900, 1));
  expect(get(cache, Buffer.from("l"))).toBeUndefined();
  expect(get(new LatestRecords(0), key)).toBeUndefined();
});
