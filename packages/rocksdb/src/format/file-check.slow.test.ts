import * as fs from "node:fs";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { loadLibrary } from "../library.ts";
import { FileCheck } from "./file-check.ts";
import { readIndex, readMetaIndex } from "./table-index.ts";

const seed = testSeed();

const built = fileURLToPath(new URL("../engine.ts", import.meta.url));

let missing: string | undefined;
try {
  loadLibrary();
} catch (error) {
  missing = (error as Error).message;
  console.log(`skipped: the check of RocksDB's files: ${missing}`);
}

/** The tables and files of values of a new store, from a flush and from a compaction. */
async function filesOf(compression: string, records: number, bucket = "key"): Promise<string[]> {
  const directory = scratchDirectory("store");
  const { engine } = await import(built);
  const store = await engine.configure({ compression }).open({ directory });
  const keyOf = (i: number) => Buffer.from(`key ${String(i).padStart(8, "0")}`);
  const put = (i: number) => {
    // Some are larger than what is read at once.
    const length = i % 5_000 === 4_999 ? 1_500_000 : i % 10 === 0 ? 3_000 : 100;
    return { bucket, key: keyOf(i), value: Buffer.alloc(length, `${i} `) };
  };
  await store.commit(Array.from({ length: records }, (_, i) => put(i)));
  await store.defragment(() => {});
  const others = [{ ...put(1), bucket: "meta" }, put(10), { ...put(2), value: undefined }];
  await store.commit(others);
  await store.close();
  const names = fs.readdirSync(directory).filter((name) => /\.(sst|blob)$/.test(name));
  expect(new Set(names.map(extname))).toEqual(new Set([".sst", ".blob"]));
  return names.map((name) => join(directory, name));
}

async function doubted(check: FileCheck, paths: readonly string[]): Promise<string[]> {
  const verdicts = await Promise.all(paths.map((path) => check.isWhole(path)));
  return paths.filter((_, i) => !verdicts[i]);
}

describe.skipIf(missing !== undefined)("the files that this release of RocksDB writes", () => {
  test.each(["zstd", "none"] as const)("are found whole with %s", async (compression) => {
    const paths = await filesOf(compression, 30_000);
    expect(await doubted(new FileCheck(compression), paths)).toEqual([]);
  });

  test.each(["lz4", "snappy"] as const)("are doubted for an index in %s", async (compression) => {
    const paths = await doubted(new FileCheck(compression), await filesOf(compression, 30_000));
    expect(paths.map(extname)).toEqual([".sst"]);
  });

  test("are doubted for a header that has no checksum and is not the usual one", async () => {
    const ofRoles = await doubted(new FileCheck("zstd"), await filesOf("zstd", 20, "authRoles"));
    expect(new Set(ofRoles.map(extname))).toEqual(new Set([".blob"]));
    const ofNone = await doubted(new FileCheck("zstd"), await filesOf("none", 20));
    expect(new Set(ofNone.map(extname))).toEqual(new Set([".blob"]));
  });

  test("are doubted with any byte changed, or cut anywhere", async () => {
    const check = new FileCheck("zstd");
    for (const path of await filesOf("zstd", 30)) {
      const whole = fs.readFileSync(path);
      const file = fs.openSync(path, "r+");
      const missed: string[] = [];
      for (let at = whole.length - 1; at >= 0; at--) {
        fs.writeSync(file, Buffer.of(whole[at]! ^ (1 << ((at + seed) % 8))), 0, 1, at);
        if (await check.isWhole(path)) missed.push(`changed at ${at}`);
        fs.writeSync(file, whole, at, 1, at);
      }
      expect(await check.isWhole(path)).toBe(true);
      for (let at = whole.length - 1; at >= 0; at--) {
        fs.ftruncateSync(file, at);
        if (await check.isWhole(path)) missed.push(`cut at ${at}`);
      }
      fs.closeSync(file);
      expect(missed, path).toEqual([]);
    }
  });

  test("are doubted when a record is missing as a whole", async () => {
    const [path] = (await filesOf("zstd", 100)).filter((name) => name.endsWith(".blob")).sort();
    const whole = fs.readFileSync(path!);
    const firstEnd = 30 + 32 + whole.readUInt32LE(30) + whole.readUInt32LE(38);
    fs.writeFileSync(path!, Buffer.concat([whole.subarray(0, 30), whole.subarray(firstEnd)]));
    expect(await new FileCheck("zstd").isWhole(path!)).toBe(false);
  });
});

test("any bytes read as an index give at most one handle for each byte", async () => {
  const property = fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
    const block = Buffer.concat([bytes, Buffer.alloc(bytes.length % 2 === 0 ? 4 : 0)]);
    expect(readIndex(block).length).toBeLessThanOrEqual(bytes.length);
    expect(readMetaIndex(block).size).toBeLessThanOrEqual(bytes.length);
  });
  await fc.assert(property, { seed, numRuns: 500 });
});
