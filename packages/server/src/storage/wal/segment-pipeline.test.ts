import { MemoryFileSystem } from "@kvorum/base";
import { expect, test } from "vitest";
import { ZERO_STEP_BYTES } from "../limits.js";
import { SegmentPipeline } from "./segment-pipeline.js";

const STEPS = 8;

test("a segment is filled ahead of time, but not while the log waits for it", async () => {
  const fs = new MemoryFileSystem();
  await fs.makeDirectory("/wal");
  let writes = 0;
  const open = fs.open.bind(fs);
  fs.open = async (path, mode) => {
    const file = await open(path, mode);
    const write = file.write.bind(file);
    file.write = async (bytes, at) => {
      writes++;
      await new Promise(setImmediate);
      await write(bytes, at);
    };
    return file;
  };
  const segmentBytes = STEPS * ZERO_STEP_BYTES;
  const pipeline = new SegmentPipeline({ fs, directory: "/wal", segmentBytes, isDurable: true });
  pipeline.prepare();
  while (writes < 2) await new Promise(setImmediate);
  const { path } = await pipeline.take();
  expect(writes).toBe(2);
  expect(await fs.stat(path)).toMatchObject({ sizeBytes: segmentBytes });
  pipeline.prepare();
  await expect.poll(() => writes).toBe(2 + STEPS);
  await pipeline.close();
});
