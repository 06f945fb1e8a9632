import { expect, test } from "vitest";
import { SEGMENT_BYTES } from "../limits.ts";
import {
  METADATA,
  makeEntries,
  newFileSystem,
  openWal,
  SYNC,
  WAL_DIRECTORY,
} from "./test-support.ts";
import { Wal } from "./wal.ts";

const MB = 1_000_000;

/** Creates a WAL, reopens it and fills a third of a segment, on a disk that reports `freeBytes`. */
async function preallocations(freeBytes: () => Promise<number | undefined>) {
  const seen = { zeroBytes: 0, reservedBytes: 0 };
  const fs = await newFileSystem(1);
  const open = fs.open.bind(fs);
  fs.open = async (path, mode) => {
    const file = await open(path, mode);
    const write = file.write.bind(file);
    file.write = (bytes, at) => {
      if (bytes.every((byte) => byte === 0)) seen.zeroBytes += bytes.length;
      return write(bytes, at);
    };
    return file;
  };
  const reserveSpace = async (_: string, bytes: number) => {
    seen.reservedBytes += bytes;
    return true;
  };
  Object.assign(fs, { freeBytes, reserveSpace });
  const place = { fs, directory: WAL_DIRECTORY, segmentBytes: SEGMENT_BYTES };
  await (await Wal.create({ ...place, metadata: METADATA })).close();
  const { wal } = await openWal(fs, place);
  await wal.append(undefined, makeEntries(1, 1, { bytes: 100 }), SYNC);
  await wal.append(undefined, makeEntries(2, 1, { bytes: SEGMENT_BYTES / 3 }), SYNC);
  await wal.close();
  return seen;
}

test("with ample space the WAL writes zeros ahead and reserves the next segment", async () => {
  const { zeroBytes, reservedBytes } = await preallocations(async () => 1000 * MB);
  expect(zeroBytes).toBeGreaterThan(16 * MB);
  expect(reservedBytes).toBe(SEGMENT_BYTES);
});

test("a segment that fits is not reserved if little would remain", async () => {
  expect((await preallocations(async () => 200 * MB)).reservedBytes).toBe(0);
});

test.each([
  ["is short", async () => 57 * MB],
  ["is unknown", async () => undefined],
  ["can't be read", () => Promise.reject(Object.assign(new Error("statfs"), { code: "EIO" }))],
])("nothing is preallocated if the free space %s", async (_, freeBytes) => {
  expect(await preallocations(freeBytes)).toEqual({ zeroBytes: 0, reservedBytes: 0 });
});
