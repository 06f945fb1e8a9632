import { closeSync, ftruncateSync, openSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { PageFile } from "./page-file.ts";
import type { WalFrames } from "./wal-frames.ts";

const PAGE_BYTES = 4_096;
/** At 1 GiB. */
const LOCK_PAGE = 262_145;

test("a run passes over SQLite's lock while only the journal reaches beyond it", () => {
  const directory = scratchDirectory("sqlite");
  const path = join(directory, "data.sqlite");
  const descriptor = openSync(path, "w+");
  onTestFinished(() => closeSync(descriptor));
  ftruncateSync(descriptor, (LOCK_PAGE - 100) * PAGE_BYTES);
  const missing = [LOCK_PAGE, LOCK_PAGE + 50];
  const read = (_target: Buffer, _offset: number, page: number) => !missing.includes(page);
  const frames = { empty: false, read } as WalFrames;
  const pageCount = LOCK_PAGE + 100;
  const pages = new PageFile({ path, descriptor, pageBytes: PAGE_BYTES, pageCount, frames });
  const run = Buffer.alloc(16 * PAGE_BYTES);
  expect(() => pages.read(run, LOCK_PAGE - 8, 16)).not.toThrow();
  expect(() => pages.read(run, LOCK_PAGE, 1)).toThrow(`corrupt at page ${LOCK_PAGE}`);
  expect(() => pages.read(run, LOCK_PAGE + 40, 16)).toThrow(`corrupt at page ${LOCK_PAGE + 50}`);
});
