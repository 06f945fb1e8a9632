import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { FrameIndex } from "./frame-index.ts";
import {
  FRAME_HEADER_BYTES,
  FRAME_SALTS_AT,
  WAL_HEADER_BYTES,
  WAL_SALTS_AT,
} from "./wal-format.ts";
import { WalFrames } from "./wal-frames.ts";

/** Pages of one byte, which is the number of their frame. */
function journalOf(salt: number, pages: readonly number[]): Buffer {
  const header = Buffer.alloc(WAL_HEADER_BYTES);
  header[WAL_SALTS_AT] = salt;
  const frames = pages.map((page, i) => {
    const frame = Buffer.alloc(FRAME_HEADER_BYTES + 1);
    frame.writeUInt32BE(page);
    frame[FRAME_SALTS_AT] = salt;
    frame[FRAME_HEADER_BYTES] = i;
    return frame;
  });
  return Buffer.concat([header, ...frames]);
}

test("views share what is known of a journal, and each has its own frames", () => {
  const directory = scratchDirectory("sqlite");
  const path = join(directory, "data.sqlite-wal");
  const add = vi.spyOn(FrameIndex.prototype, "add");
  onTestFinished(() => add.mockRestore());
  const open = (frameCount: number) => {
    const frames = new WalFrames(path);
    onTestFinished(() => frames.close());
    frames.find(frames.header(), frameCount, 1);
    const page = Buffer.alloc(1);
    return () => [1, 2, 3].map((number) => (frames.read(page, 0, number) ? page[0] : "file"));
  };
  writeFileSync(path, journalOf(1, [1, 2, 1, 3, 1]));
  const closed = new WalFrames(path);
  closed.find(closed.header(), 2, 1);
  closed.close();
  const views = [open(3), open(5), open(1)];
  expect(views.map((read) => read())).toEqual([
    [2, 1, "file"],
    [4, 1, 3],
    [0, "file", "file"],
  ]);
  expect(add).toHaveBeenCalledTimes(5);
  writeFileSync(path, journalOf(2, [3]));
  expect(open(1)()).toEqual(["file", "file", 0]);
});
