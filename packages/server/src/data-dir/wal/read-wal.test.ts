import { join } from "node:path";
import type { LogIndex, MemoryFileSystem } from "@kvorum/base";
import type { HardState } from "@kvorum/raft";
import { beforeEach, expect, test, vi } from "vitest";
import { readValidSnapshots } from "./read-wal.ts";
import { parseSegmentName } from "./segment-name.ts";
import { createWal, makeEntries, newFileSystem, WAL_DIRECTORY } from "./test-support.ts";

const SYNC = { sync: true };
const VOTERS = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [] };
const CONF_STATE = { ...VOTERS, autoLeave: false };

const committed = (commit: LogIndex): HardState => ({ term: 1, vote: 0n, commit });

let fs: MemoryFileSystem;
/** In order. */
let segments: readonly string[];

/** Many small segments, with snapshots at 100 and 300 whose records stand far apart. */
beforeEach(async () => {
  fs = await newFileSystem();
  const wal = await createWal(fs, 4096);
  for (const snapshot of [100, 300]) {
    for (let index = snapshot - 99; index <= snapshot + 100; index += 10) {
      await wal.append(committed(index), makeEntries(index, 10, { bytes: 200 }), SYNC);
    }
    await wal.saveSnapshot({ index: snapshot, term: 1, confState: CONF_STATE });
  }
  await wal.append(undefined, makeEntries(401, 100, { bytes: 200 }), SYNC);
  await wal.close();
  segments = await fs.list(WAL_DIRECTORY);
  expect(segments.length).toBeGreaterThan(20);
});

async function found(index?: LogIndex): Promise<LogIndex[]> {
  const valid = await readValidSnapshots(fs, WAL_DIRECTORY, index);
  return valid.map((snapshot) => snapshot.index);
}

test("all committed snapshots of a log are found, or those from the index on", async () => {
  expect(await found()).toEqual([0, 100, 300]);
  expect((await found(1_000)).at(-1)).toBe(300);
  // A received one that the engine has yet to take over lies above its index.
  expect((await found(299)).slice(-2)).toEqual([100, 300]);
  expect(await found(99)).toEqual([0, 100, 300]);
});

test("a leader's snapshot is found if etcd has recorded an older one in the next segment", async () => {
  fs = await newFileSystem();
  const wal = await createWal(fs, 4096);
  await wal.append(committed(5), makeEntries(1, 9), SYNC);
  await wal.saveSnapshot({ index: 20, term: 1, confState: CONF_STATE });
  await wal.append(committed(20), makeEntries(21, 1, { bytes: 4096 }), SYNC);
  await wal.saveSnapshot({ index: 5, term: 1, confState: CONF_STATE });
  await wal.close();
  expect(await found(20)).toEqual([0, 20, 5]);
});

test("segments before the one with the snapshot are not read", async () => {
  const path = join(WAL_DIRECTORY, segments[0]!);
  const bytes = Buffer.from(await fs.readFile(path));
  bytes[bytes.indexOf("1.5")]! ^= 0xff;
  await fs.writeFile(path, bytes);
  expect((await found(1_000)).at(-1)).toBe(300);
  await expect(found(99)).rejects.toThrow(path);
  await expect(found()).rejects.toThrow(path);
});

test("each segment is read once, and none that a start from the snapshot skips", async () => {
  const open = vi.spyOn(fs, "open");
  expect(await found(1_000)).toEqual([300]);
  const opened = open.mock.calls.map(([path]) => path).reverse();
  expect(opened).toEqual(segments.slice(-opened.length).map((name) => join(WAL_DIRECTORY, name)));
  const first = segments.findLast((name) => parseSegmentName(name)!.index <= 300);
  expect(opened[0]).toBe(join(WAL_DIRECTORY, first!));
  open.mockClear();
  await found(299);
  const all = open.mock.calls.map(([path]) => path);
  expect(new Set(all).size).toBe(all.length);
  for (const name of segments.slice(0, -opened.length)) await fs.remove(join(WAL_DIRECTORY, name));
  expect(await found()).toEqual([300]);
});

test("a segment that ends early is damage, unless it is the last one", async () => {
  const path = join(WAL_DIRECTORY, segments.at(-4)!);
  const whole = await fs.readFile(path);
  // At frames' ends, and within them.
  for (let end = 0; end < 1_024; end += 8) {
    for (const bytes of [whole.subarray(0, end), Buffer.from(whole).fill(0, end)]) {
      await fs.writeFile(path, bytes);
      await expect(found(299)).rejects.toMatchObject({ code: "CORRUPT" });
    }
  }
});

test("snapshots are found among records that are longer and shorter than a piece", async () => {
  fs = await newFileSystem();
  const wal = await createWal(fs, 16 << 20);
  for (const [i, bytes] of [700_000, 1_500_000, 10, 700_000, 2_500_000, 900_000].entries()) {
    await wal.append(committed(i + 1), makeEntries(i + 1, 1, { bytes }), SYNC);
    await wal.saveSnapshot({ index: i + 1, term: 1, confState: CONF_STATE });
  }
  await wal.close();
  expect((await readValidSnapshots(fs, WAL_DIRECTORY)).slice(1)).toEqual(
    [1, 2, 3, 4, 5, 6].map((index) => ({ index, term: 1, confState: CONF_STATE })),
  );
});
