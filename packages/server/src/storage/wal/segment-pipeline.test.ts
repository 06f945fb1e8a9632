import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeFileSystem } from "@kvorum/base/node";
import { expect, onTestFinished, test } from "vitest";
import { SegmentPipeline } from "./segment-pipeline.js";

const segmentBytes = 4 << 20;

/** What the prepared segment takes of the disk. */
async function preparedBytes(fs = nodeFileSystem): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-segments-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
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

test("a segment that gets only a part of its space gives that back", async () => {
  const open: typeof nodeFileSystem.open = async (path, mode) => {
    const file = await nodeFileSystem.open(path, mode);
    file.reserve = () => file.write(Buffer.alloc(segmentBytes / 2), 0).then(() => false);
    return file;
  };
  expect(await preparedBytes({ ...nodeFileSystem, open })).toBeLessThan(segmentBytes / 4);
});
