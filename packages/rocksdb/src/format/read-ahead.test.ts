import * as fs from "node:fs";
import { basename, join } from "node:path";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import * as fc from "fast-check";
import { beforeEach, expect, test, vi } from "vitest";
import { FAMILY_OF_REVISIONS, recordsIn } from "./blob-file.ts";
import { type Scan, withPrefetch } from "./read-ahead.ts";

const seed = testSeed();

/** Where the last read of each file ended, and the bytes of all reads. */
const seen = vi.hoisted(() => ({ upTo: new Map<string, number>(), bytes: 0 }));
vi.mock("node:fs", async (original) => {
  const real = await original<typeof fs>();
  let path = "";
  return {
    ...real,
    openSync(opened: string, flags: string) {
      path = opened;
      return real.openSync(opened, flags);
    },
    readSync(file: number, into: Buffer, at: number, count: number, position: number) {
      const read = real.readSync(file, into, at, count, position);
      seen.upTo.set(basename(path), position + read);
      seen.bytes += read;
      return read;
    },
  };
});

let directory: string;
/** Where the record of each key begins. */
let places: Map<number, { name: string; position: number }>;
beforeEach(() => {
  directory = scratchDirectory("read-ahead");
  places = new Map();
  seen.upTo.clear();
  seen.bytes = 0;
});

const KEYS = 6_000;
const END = Buffer.of(0xff);
const keyOf = (i: number) => Buffer.of(i >> 8, i & 0xff);

/** @returns its size */
function writeBlobs(name: string, has: (i: number) => boolean, family = FAMILY_OF_REVISIONS) {
  const parts = [Buffer.alloc(30)];
  parts[0]!.writeUInt32LE(family, 8);
  let position = 30;
  for (let i = 0; i < KEYS; i++) {
    if (!has(i)) continue;
    const record = Buffer.alloc(34 + (i === 3_000 ? 1_500_000 : 3_000));
    record.writeUInt32LE(2, 0);
    record.writeUInt32LE(record.length - 34, 8);
    keyOf(i).copy(record, 32);
    places.set(i, { name, position });
    position += parts[parts.push(record) - 1]!.length;
  }
  const footer = Buffer.alloc(32);
  footer.writeUInt32LE(0x00248f37);
  fs.writeFileSync(join(directory, name), Buffer.concat([...parts, footer]));
  return position;
}

const allKeys: Scan = function* (_, { start }) {
  const first = start.length === 0 ? 0 : start.readUInt16BE() + start.length - 2;
  for (let i = first; i < KEYS; i++) yield [keyOf(i), END];
};

/** In parts, as a view does it. */
function* keysOf(scan: Scan, from = Buffer.alloc(0)): Iterable<number> {
  for (let start: Buffer | undefined = from; start !== undefined;) {
    const range: { start: Buffer; end: Buffer } = { start, end: END };
    let count = 0;
    start = undefined;
    for (const [key] of scan("key", range)) {
      yield Buffer.from(key).readUInt16BE();
      if (++count < 70) continue;
      start = Buffer.concat([key, Buffer.of(0)]);
      break;
    }
  }
}

test("each file is read once, a piece ahead of the scan, also where their keys mingle", () => {
  const sizeBytes =
    writeBlobs("3.blob", (i) => i < 4_000 && i % 2 === 0) +
    writeBlobs("1.blob", (i) => i < 4_000 && i % 2 === 1) +
    writeBlobs("2.blob", (i) => i >= 4_000);
  const ahead: number[] = [];
  for (const i of keysOf(withPrefetch(allKeys, directory))) {
    const next = places.get(i + 1);
    // The first of a file is read by itself.
    if (i < 1_100 || next === undefined || next.position === 30) continue;
    ahead.push(seen.upTo.get(next.name)! - next.position);
  }
  expect(ahead).toHaveLength(KEYS - 1_102);
  expect(Math.min(...ahead)).toBeGreaterThan(0);
  expect(Math.max(...ahead)).toBeLessThan(1_100_000);
  expect(seen.bytes).toBeLessThan(sizeBytes);
});

test("a long stretch of dead values is not read at once", () => {
  const sizeBytes = writeBlobs("1.blob", () => true);
  const withGap: Scan = function* (bucket, range) {
    for (const entry of allKeys(bucket, range)) {
      const i = Buffer.from(entry[0]).readUInt16BE();
      if (i < 1_200 || i >= 5_000) yield entry;
    }
  };
  const readUpTo = Array.from(keysOf(withPrefetch(withGap, directory)), () => seen.bytes);
  const ofParts = readUpTo.map((bytes, i) => bytes - (readUpTo[i - (i % 70) - 1] ?? 0));
  expect(Math.max(...ofParts)).toBeLessThan(5_000_000);
  expect(seen.upTo.get("1.blob")).toBe(sizeBytes + 32);
});

test("nothing is read for a short scan, one from the middle, or another bucket", () => {
  writeBlobs("1.blob", () => true);
  const scan = withPrefetch(allKeys, directory);
  for (const i of keysOf(scan)) if (i === 500) break;
  expect([...keysOf(scan, keyOf(100))]).toHaveLength(KEYS - 100);
  expect([...scan("lease", { start: Buffer.alloc(0), end: END })]).toHaveLength(KEYS);
  expect(seen.bytes).toBe(0);
});

test("a scan goes on beside files that are removed, empty, or of another bucket", () => {
  writeBlobs("1.blob", () => true);
  writeBlobs("2.blob", () => true, FAMILY_OF_REVISIONS + 1);
  fs.writeFileSync(join(directory, "3.blob"), "");
  let count = 0;
  for (const _ of keysOf(withPrefetch(allKeys, directory))) {
    if (++count === 2_000) fs.rmSync(join(directory, "1.blob"));
  }
  expect(count).toBe(KEYS);
  expect(seen.upTo.get("2.blob")).toBeLessThan(10_000);
});

test("parsing any bytes as records advances, or ends the file", async () => {
  const mostlyZeros = fc.array(fc.constantFrom(0, 0, 0, 0, 0, 0, 1, 40, 255), { size: "large" });
  const property = fc.property(mostlyZeros, (bytes) => {
    expect(recordsIn(Buffer.from(bytes))?.sizeBytes ?? 32).toBeGreaterThanOrEqual(32);
  });
  await fc.assert(property, { seed, numRuns: 500 });
});
