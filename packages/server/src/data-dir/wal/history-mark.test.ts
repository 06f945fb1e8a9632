import { MemoryFileSystem } from "@kvorum/base";
import { expect, test } from "vitest";
import { findHistoryMark, removeHistoryMark, writeHistoryMark } from "./history-mark.ts";
import { removePrepared } from "./segment-pipeline.ts";

/** A downgrade to 0.6.0 leaves both names. */
const NAMES = [[["1.tmp"]], [["1.tmp", "history-mark"]]];

async function walWith(names: readonly string[]): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem();
  await fs.makeDirectory("/wal");
  const content = Buffer.from("The store of this WAL records its history.\n");
  for (const name of names) await fs.writeFile(`/wal/${name}`, content);
  return fs;
}

test.each(NAMES)("a mark in %j counts until a start renames it", async (names) => {
  const fs = await walWith(names);
  await removePrepared(fs, "/wal");
  expect(await findHistoryMark(fs, "/wal")).toBe("/wal/1.tmp");
  await writeHistoryMark(fs, "/wal");
  expect(await fs.list("/wal")).toEqual(["history-mark"]);
});

test.each(NAMES)("a mark in %j is removed", async (names) => {
  const fs = await walWith(names);
  await removeHistoryMark(fs, "/wal");
  expect(await fs.list("/wal")).toEqual([]);
});
