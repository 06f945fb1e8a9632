import { closeSync, ftruncateSync, openSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { engine } from "../engine.ts";
import { PageSet } from "./tree-walk.ts";
import { readTables } from "./verify.ts";

test("each page counts as new only at its first visit", () => {
  const set = new PageSet();
  const pages = [0, 1, 7, 8, 2 ** 15 - 1, 2 ** 15, 2 ** 32, 2 ** 32 + 1, 2 ** 40];
  expect(pages.filter((page) => set.add(page))).toEqual(pages);
  expect(pages.filter((page) => set.add(page))).toEqual([]);
});

test("the memory for reading the tables does not grow with the file", async () => {
  const directory = scratchDirectory("lmdb");
  await (await engine.open({ directory })).close();
  const file = join(directory, "data.000001.mdb");
  const descriptor = openSync(file, "r+");
  onTestFinished(() => closeSync(descriptor));
  ftruncateSync(descriptor, 100 * 1024 ** 3);
  const before = process.memoryUsage().arrayBuffers;
  expect(readTables(file, descriptor).tables).not.toEqual([]);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(4 * 1024 ** 2);
});
