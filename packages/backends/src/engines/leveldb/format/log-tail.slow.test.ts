import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { beforeAll, expect, test } from "vitest";
import type { Op } from "../../../port/port.ts";
import { engine } from "../engine.ts";
import { FIRST_KEY } from "../key-codec.ts";
import { openStore } from "../open-store.ts";
import { BLOCK_BYTES } from "./log-format.ts";

const seed = testSeed();
const random = createPrng(seed);
const PAGE_BYTES = 4_096;
const parent = scratchDirectory("log-tail");
/** The files of a store that is still open: what a kill would leave, with four commits in the log. */
const killed = join(parent, "killed");
/** The records of each; the last one takes many blocks, the others share one. */
const COUNTS = [1, 12, 1, 500];
/** Where each commit ends in the log. */
const ends: number[] = [];
let log: Buffer;
let copies = 0;

beforeAll(async () => {
  const source = join(parent, "source");
  const store = await engine.open({ directory: source });
  for (const [commit, count] of COUNTS.entries()) {
    await store.commit(
      Array.from({ length: count }, (_, sub): Op => {
        return { bucket: "key", key: revisionKey(commit, sub), value: noise(600, commit + sub) };
      }),
    );
    log = readFileSync(logIn(source));
    ends.push(log.length);
  }
  cpSync(source, killed, { recursive: true });
  await store.close();
});

test("a last commit of which any pages are lost is dropped as a whole", async () => {
  for (let round = 0; round < 8; round++) {
    const torn = Buffer.from(log);
    const start = ends.at(-2)!;
    const firstPage = Math.ceil(start / PAGE_BYTES);
    const pages = Math.ceil(log.length / PAGE_BYTES) - firstPage;
    for (let lost = random.below(3); lost >= 0; lost--) {
      const at = (firstPage + random.below(pages)) * PAGE_BYTES;
      torn.fill(0, at, Math.min(at + PAGE_BYTES, torn.length));
    }
    // The page that it shares with the commit before it may be the old one.
    if (round % 3 === 0) torn.fill(0, start, firstPage * PAGE_BYTES);
    const length = round % 2 === 0 ? log.length : start + random.below(log.length - start);
    expect(await recordsOf(torn.subarray(0, length)), `round ${round}`).toEqual([1, 12, 1, 0]);
  }
});

test.each([0, 1, 6, 7])(
  "a last commit that is cut short after the %i last bytes of a block is dropped as a whole",
  async (gap) => {
    const directory = join(parent, `gap-${gap}`);
    const store = await engine.open({ directory });
    const put = (commit: number, bytes: number) =>
      store.commit([{ bucket: "key", key: revisionKey(commit, 0), value: noise(bytes, commit) }]);
    const length = () => readFileSync(logIn(directory)).length;
    await put(0, 1_000);
    const overhead = length() - 1_000;
    await put(1, BLOCK_BYTES - gap - length() - overhead - 1);
    expect(length()).toBe(BLOCK_BYTES - gap);
    await put(2, 100_000);
    const cut = copyOf(directory);
    await store.close();
    truncateSync(logIn(cut), 2 * BLOCK_BYTES);
    const again = await engine.open({ directory: cut });
    const found = [0, 1, 2].map((commit) => again.get("key", revisionKey(commit, 0)) !== undefined);
    await again.close();
    expect(found).toEqual([true, true, false]);
  },
);

test("a log that goes on with zeros has all its commits", async () => {
  expect(await recordsOf(Buffer.concat([log, Buffer.alloc(100_000)]))).toEqual(COUNTS);
});

test("a lost page in a commit before the last one is damage", async () => {
  const torn = Buffer.from(log).fill(0, PAGE_BYTES, PAGE_BYTES + 512);
  // Also where the commits behind it stand in the same block, and one of them is the last.
  for (const length of [ends[3], ends[2]]) {
    await expect(recordsOf(torn.subarray(0, length))).rejects.toMatchObject({ code: "CORRUPT" });
  }
  expect(await recordsOf(torn.subarray(0, ends[1]))).toEqual([1, 0, 0, 0]);
});

test("a partial commit in a log that is not the last one is corruption", async () => {
  const directory = copyOf(killed);
  const path = logIn(directory);
  truncateSync(path, log.length - 100);
  const next = join(directory, "999999.log");
  writeFileSync(next, "");
  await engine.open({ directory: copyOf(directory) }).then((store) => store.close());
  writeFileSync(next, log.subarray(0, ends[0]));
  await expect(engine.open({ directory })).rejects.toThrow(path);
});

test("a partly written version edit is cut off the manifest", async () => {
  const live = join(parent, "manifest");
  const store = await openStore(live);
  const keys = [1, 2].map((byte) => Buffer.alloc(20_000, byte));
  await store.batch().put(keys[0]!, Buffer.of(1)).put(keys[1]!, Buffer.of(2)).write({ sync: true });
  const before = copyOf(live);
  const manifest = manifestIn(live);
  const known = readFileSync(manifest);
  // Writes a table, whose first and last key the manifest has.
  await store.compactRange(FIRST_KEY, FIRST_KEY);
  const change = readFileSync(manifest);
  await store.close();
  const page = Math.ceil(known.length / PAGE_BYTES) * PAGE_BYTES + PAGE_BYTES;
  const torn = Buffer.from(change).fill(0, page, page + PAGE_BYTES);
  writeFileSync(manifestIn(before), torn);
  await expect(openStore(copyOf(before))).rejects.toThrow();
  await engine.open({ directory: before }).then((opened) => opened.close());
  const again = await openStore(before);
  expect(keys.map((key) => again.getSync(key))).toEqual([Buffer.of(1), Buffer.of(2)]);
  await again.close();

  const damaged = Buffer.from(change).fill(0, 0, 20);
  writeFileSync(manifestIn(before), damaged);
  await expect(engine.open({ directory: before })).rejects.toThrow("MANIFEST");
});

test("a store whose creation was cut short is created anew", async () => {
  const directory = join(parent, "new");
  const store = await openStore(directory);
  await store.close();
  for (const name of readdirSync(directory)) rmSync(join(directory, name));
  writeFileSync(join(directory, "CURRENT"), "MANIFEST-000001\n");
  writeFileSync(join(directory, "MANIFEST-000001"), Buffer.alloc(50));
  const created = await engine.open({ directory });
  await created.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(1) }]);
  await created.close();
});

/** How many records of each commit a store has that finds `bytes` as its log. */
async function recordsOf(bytes: Buffer): Promise<number[]> {
  const directory = copyOf(killed);
  writeFileSync(logIn(directory), bytes);
  const store = await engine.open({ directory });
  const found = COUNTS.map((count, commit) => {
    const subs = Array.from({ length: count }, (_, sub) => sub);
    return subs.filter((sub) => store.get("key", revisionKey(commit, sub)) !== undefined).length;
  });
  await store.close();
  rmSync(directory, { recursive: true });
  return found;
}

function copyOf(directory: string): string {
  const copy = join(parent, `copy-${copies++}`);
  cpSync(directory, copy, { recursive: true });
  return copy;
}

function logIn(directory: string): string {
  const [name] = readdirSync(directory).filter((file) => file.endsWith(".log"));
  return join(directory, name!);
}

function manifestIn(directory: string): string {
  return join(directory, readFileSync(join(directory, "CURRENT"), "latin1").trim());
}
