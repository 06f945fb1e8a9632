import { expect, test } from "vitest";
import { UNUSED_BYTES_MIN } from "../shared/limits.ts";
import { UnusedSpace } from "./unused-space.ts";

test("a store is compacted when a quarter is unused, and again after as many bytes were written", () => {
  const unused = new UnusedSpace();
  const sizeBytes = 8 * UNUSED_BYTES_MIN;
  const quarter = sizeBytes / 4;
  const isTooMuch = (unusedBytes: number, writtenBytes: number) =>
    unused.isTooMuch({ sizeBytes, sizeInUseBytes: sizeBytes - unusedBytes }, writtenBytes);
  expect(isTooMuch(quarter - 1, sizeBytes)).toBe(false);
  expect(isTooMuch(quarter, 0)).toBe(true);
  expect(isTooMuch(quarter, quarter - 1)).toBe(false);
  expect(isTooMuch(quarter, 1)).toBe(true);
  const small = { sizeBytes: UNUSED_BYTES_MIN, sizeInUseBytes: 1 };
  expect(new UnusedSpace().isTooMuch(small, sizeBytes)).toBe(false);
});

test("deletions count once they outweigh what is left, until a compaction begins", () => {
  const unused = new UnusedSpace();
  const bytes = UNUSED_BYTES_MIN;
  const isDue = () => unused.isTooMuch({ sizeBytes: 4 * bytes, sizeInUseBytes: 4 * bytes }, 0);
  unused.noteDeleted({ bytes, leftBytes: 3 * bytes });
  expect(isDue()).toBe(false);
  unused.noteDeleted({ bytes, leftBytes: 2 * bytes });
  expect(isDue()).toBe(true);
  unused.compactionBegins();
  unused.noteDeleted({ bytes: bytes - 1, leftBytes: 0 });
  expect(isDue()).toBe(false);
});
