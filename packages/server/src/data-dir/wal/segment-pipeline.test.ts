import { readFileSync, statSync, writeFileSync } from "node:fs";
import { reserveSpace } from "@kvorum/backends";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { SegmentPipeline } from "./segment-pipeline.ts";

const segmentBytes = 4 << 20;

/** What the prepared segment takes of the disk. */
async function preparedBytes(reserve = reserveSpace): Promise<number> {
  const fs = { ...nodeFileSystem, reserveSpace: reserve };
  const directory = scratchDirectory("segments");
  const pipeline = new SegmentPipeline({ fs, directory, segmentBytes, isDurable: true });
  const { file, path } = await pipeline.take();
  await file.close();
  expect(readFileSync(path).equals(Buffer.alloc(segmentBytes))).toBe(true);
  return statSync(path).blocks * 512;
}

test("the next segment has its space on the disk", async ({ skip }) => {
  if (process.platform !== "linux") {
    console.log("skipped: only Linux has fallocate");
    skip();
  }
  expect(await preparedBytes()).toBeGreaterThanOrEqual(segmentBytes);
});

test("a segment that gets only a part of its space releases that part", async () => {
  const reserveHalf = async (path: string) => {
    writeFileSync(path, Buffer.alloc(segmentBytes / 2));
    return false;
  };
  expect(await preparedBytes(reserveHalf)).toBeLessThan(segmentBytes / 4);
});
