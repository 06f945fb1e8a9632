import { FREE_STEP_BYTES, SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import {
  createWal,
  hardState,
  METADATA,
  makeEntries,
  newFileSystem,
  SYNC,
  WAL_DIRECTORY,
} from "./test-support.ts";
import { Wal } from "./wal.ts";

/** Entries 1 to 4 fill a segment each. */
async function fourSegments(clock = new SimulatedClock()) {
  const segmentBytes = 2 * FREE_STEP_BYTES;
  const place = { fs: await newFileSystem(), directory: WAL_DIRECTORY };
  const wal = await Wal.create({ ...place, metadata: METADATA, clock, segmentBytes });
  for (const entry of makeEntries(1, 4)) {
    await wal.append(
      hardState(entry.index),
      [{ ...entry, data: Buffer.alloc(segmentBytes) }],
      SYNC,
    );
  }
  return wal;
}

test("a purge rests between its steps only until the next is asked for", async () => {
  const clock = new SimulatedClock();
  const wal = await fourSegments(clock);
  const rests: (() => void)[] = [];
  clock.after = (_, end) => {
    rests.push(end);
    return { clear() {} };
  };
  wal.releaseTo(5);
  const first = wal.purge(1);
  await expect.poll(() => rests.length).toBe(1);
  const second = wal.purge(1);
  rests[0]!();
  expect([(await first).length, await second, rests.length]).toEqual([3, [], 1]);
  await wal.close();
});

test("the entries before the newest segments are found among those that are held", async () => {
  const wal = await fourSegments();
  const before = (upTo: number) =>
    [1, 2, 3, 4].map((count) => wal.indexBeforeSegments(count, upTo));
  expect(before(4)).toEqual([3, 2, 1, 0]);
  expect(before(2)).toEqual([1, 0, 0, 0]);
  wal.releaseTo(3);
  expect(before(4)).toEqual([3, 2, 0, 0]);
  await wal.close();
});

test("a segment that began in an overwritten tail does not count for its own index", async () => {
  const wal = await createWal(await newFileSystem(), 4_096);
  const append = (index: number, count: number, term: number) => {
    const entries = makeEntries(index, count, { term, bytes: 4_096 });
    return wal.append({ ...hardState(0), term }, entries, SYNC);
  };
  await append(1, 50, 1);
  for (const index of [2, 3, 4]) await append(index, 1, 2);
  expect([1, 2, 3].map((count) => wal.indexBeforeSegments(count, 4))).toEqual([3, 2, 2]);
  await wal.close();
});
