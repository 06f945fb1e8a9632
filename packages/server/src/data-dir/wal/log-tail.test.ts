import { SimulatedClock } from "@kvorum/base";
import type { Entry } from "@kvorum/raft";
import { expect, test, vi } from "vitest";
import { ZEROS_AHEAD } from "../limits.ts";
import {
  METADATA,
  makeEntries,
  newFileSystem,
  openWal,
  SYNC,
  WAL_DIRECTORY,
} from "./test-support.ts";
import { Wal } from "./wal.ts";

const segmentBytes = 2 << 20;

/** A log at the beginning of its second segment, with counts of what it writes from there on. */
async function watchedLog(seed = 1) {
  const fs = await newFileSystem(seed);
  const seen = { zeroBytes: 0, newBlockWrites: 0, onZeros: () => {} };
  const open = fs.open.bind(fs);
  fs.open = async (path, mode) => {
    const file = await open(path, mode);
    const write = file.write.bind(file);
    let writtenEnd = 0;
    file.write = (bytes, at) => {
      if (Buffer.alloc(bytes.length).equals(bytes)) {
        seen.zeroBytes += bytes.length;
        seen.onZeros();
      } else if (at + bytes.length > writtenEnd) seen.newBlockWrites++;
      writtenEnd = Math.max(writtenEnd, at + bytes.length);
      return write(bytes, at);
    };
    return file;
  };
  const [clock, onWritten] = [new SimulatedClock(), vi.fn()];
  const place = { fs, directory: WAL_DIRECTORY, segmentBytes };
  const wal = await Wal.create({ ...place, metadata: METADATA, clock, onWritten });
  const acknowledged: Entry[] = [];
  const append = async (count: number, bytes: number) => {
    for (const entry of makeEntries(acknowledged.length + 1, count, { bytes })) {
      await wal.append(undefined, [entry], SYNC);
      acknowledged.push(entry);
    }
  };
  await append(1, segmentBytes);
  Object.assign(seen, { zeroBytes: 0, newBlockWrites: 0 });
  const expectWholeAfterCrash = async () => {
    seen.onZeros = () => {};
    const { entries } = await openWal(fs.crash("tear"), { segmentBytes });
    const isKept = (entry: Entry, i: number) => Buffer.compare(entry.data, entries[i]!.data) === 0;
    expect(entries.length).toBe(acknowledged.length);
    expect(acknowledged.every(isKept)).toBe(true);
  };
  return { fs, clock, onWritten, seen, append, expectWholeAfterCrash };
}

test("long writes reach the disk once, even with short ones among them", async () => {
  const { seen, append, expectWholeAfterCrash } = await watchedLog();
  for (let i = 0; i < 20; i++) {
    await append(1, 300_000);
    await append(1, 100);
  }
  expect(seen.zeroBytes).toBe(0);
  await expectWholeAfterCrash();
});

test("short writes soon land in prewritten zeros, which stay about a step ahead", async () => {
  const { seen, append, expectWholeAfterCrash } = await watchedLog();
  await append(500, 2_000);
  expect(seen.newBlockWrites).toBeLessThanOrEqual(ZEROS_AHEAD.averagedWrites);
  expect(seen.zeroBytes).toBeLessThan(500 * 2_100 + ZEROS_AHEAD.stepBytes);
  await expectWholeAfterCrash();
});

test("zeros go behind a long write that has passed them, in every segment", async () => {
  const { seen, append, expectWholeAfterCrash } = await watchedLog();
  for (let i = 0; i < 15; i++) {
    await append(40, 1_000);
    await append(1, 400_000);
  }
  expect(seen.newBlockWrites).toBeLessThan(50);
  await expectWholeAfterCrash();
});

test("a disk that stalls in the zeros is reported like any slow write", async () => {
  const { clock, onWritten, seen, append } = await watchedLog();
  const stalledMs = clock.nowMs() + 5_000;
  seen.onZeros = () => vi.spyOn(clock, "nowMs").mockReturnValue(stalledMs);
  await append(50, 1_000);
  expect(onWritten).toHaveBeenCalledWith(5_000, 0);
});

test.each([
  ["ENOSPC", "NO_SPACE"],
  ["EIO", "IO"],
] as const)("%s in the zeros ends the log, and loses nothing", async (code, reported) => {
  for (let seed = 1; seed <= 5; seed++) {
    const { fs, seen, append, expectWholeAfterCrash } = await watchedLog(seed);
    seen.onZeros = () => fs.inject({ operation: "write", code });
    await expect(append(100, 1_000)).rejects.toMatchObject({ code: reported });
    await expectWholeAfterCrash();
  }
});
