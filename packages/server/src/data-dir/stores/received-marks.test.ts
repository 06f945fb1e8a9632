import { MemoryFileSystem } from "@kvorum/base";
import { beforeEach, expect, test } from "vitest";
import { type DataDir, openDataDir } from "../data-dir.ts";
import { storeName } from "../data-dir-paths.ts";
import { markReceived, readReceivedMarks, removeMark } from "./received-marks.ts";

const NAME = storeName(50, "1");
const DIRECTORY = `/data/member/${NAME}`;
const lock = async () => ({ release: async () => {} });

let fs: MemoryFileSystem;
let dataDir: DataDir;

const open = () => openDataDir({ fs, dataDir: "/data", engine: "lmdb", lock });

beforeEach(async () => {
  fs = new MemoryFileSystem({ hasJournal: false });
  dataDir = await open();
  await fs.makeDirectory(DIRECTORY);
});

test("a mark survives a power loss, and so does its directory", async () => {
  await markReceived({ fs, dataDir }, NAME);
  fs = fs.crash("drop");
  expect(await readReceivedMarks({ fs, dataDir })).toEqual([{ name: NAME, index: 50 }]);
  expect(await fs.stat(DIRECTORY)).toBeDefined();
});

test("a mark that a start has found survives, though nobody had synced it", async () => {
  fs.inject({ operation: "syncDirectory", code: "EIO", pathPart: "snap" });
  await expect(markReceived({ fs, dataDir }, NAME)).rejects.toThrow("EIO");
  fs = fs.crash("keep");
  await open();
  expect(await readReceivedMarks({ fs: fs.crash("drop"), dataDir })).toHaveLength(1);
});

test("a power loss brings no mark back that was removed", async () => {
  await markReceived({ fs, dataDir }, NAME);
  await removeMark({ fs, dataDir }, NAME);
  expect(await readReceivedMarks({ fs: fs.crash("drop"), dataDir })).toEqual([]);
});
