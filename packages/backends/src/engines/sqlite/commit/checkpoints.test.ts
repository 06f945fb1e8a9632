import { statSync } from "node:fs";
import { join } from "node:path";
import { SimulatedClock } from "@kvorum/base";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { openConnection } from "../connection.ts";
import { SQLITE_IDLE_MS, SQLITE_LULL, SQLITE_SLOW_CHECKPOINT } from "../limits.ts";
import { Checkpoints } from "./checkpoints.ts";

const SQLITE_WAL_PAGES = 1_000;

function openStore(walPages = SQLITE_WAL_PAGES) {
  const directory = scratchDirectory("sqlite");
  const file = join(directory, "data.sqlite");
  const connection = openConnection(file);
  onTestFinished(() => {
    connection.close();
  });
  connection.exec("PRAGMA wal_autocheckpoint = 0; CREATE TABLE t (x)");
  const clock = new SimulatedClock();
  const checkpoints = new Checkpoints(connection, clock, walPages);
  const write = (pages: number, putBytes = 0) => {
    const insert = `INSERT INTO t VALUES (randomblob(${pages * 4096}))`;
    checkpoints.around(() => connection.exec(insert), putBytes);
  };
  const pagesIn = (ending: "" | "-wal") => statSync(file + ending).size / 4096;
  return { connection, clock, checkpoints, write, pagesIn };
}

test("an idle moment checkpoints the journal, unless it has few pages", async () => {
  const { clock, write, pagesIn } = openStore();
  write(SQLITE_LULL.pagesMin / 2);
  await clock.advance(SQLITE_LULL.ms);
  expect(pagesIn("")).toBe(1);
  write(SQLITE_LULL.pagesMin / 2);
  await clock.advance(SQLITE_LULL.ms);
  expect(pagesIn("")).toBeGreaterThan(SQLITE_LULL.pagesMin);
  await clock.advance(SQLITE_IDLE_MS);
  expect(pagesIn("-wal")).toBe(0);
});

test("commits without a pause share one checkpoint", async () => {
  const { clock, write, pagesIn } = openStore();
  for (let i = 0; i < 4; i++) {
    expect(pagesIn("")).toBe(1);
    await clock.advance(SQLITE_LULL.ms - 1);
    write(SQLITE_WAL_PAGES / 4);
  }
  expect(pagesIn("")).toBeGreaterThan(SQLITE_WAL_PAGES);
});

/** Each of the next writes must end with a checkpoint. */
function slowDown(clock: SimulatedClock, took: { transactionMs: number; checkpointMs: number }) {
  const readings = [0, took.transactionMs, 0, took.checkpointMs];
  let count = 0;
  return vi.spyOn(clock, "nowMs").mockImplementation(() => readings[count++ % readings.length]!);
}

test("checkpoints that are slow only for their syncs keep their size", () => {
  const { clock, checkpoints, write } = openStore();
  slowDown(clock, { transactionMs: 50, checkpointMs: 120 });
  write(SQLITE_WAL_PAGES);
  expect(checkpoints.pagesMax).toBe(SQLITE_WAL_PAGES);
});

test("slow checkpoints become smaller, except under heavy load, and grow back", () => {
  const { clock, checkpoints, write, pagesIn } = openStore();
  const { pagesMin, heavyCommitBytes } = SQLITE_SLOW_CHECKPOINT;
  const slow = slowDown(clock, { transactionMs: 2, checkpointMs: 120 });
  for (let i = 0; i < 10; i++) write(checkpoints.pagesMax);
  expect(checkpoints.pagesMax).toBe(pagesMin);
  slow.mockRestore();
  const before = pagesIn("");
  write(2 * pagesMin, heavyCommitBytes);
  expect(pagesIn("")).toBe(before);
  write(1);
  expect(pagesIn("")).toBeGreaterThan(before);
  for (let i = 0; i < 20; i++) write(checkpoints.pagesMax);
  expect(checkpoints.pagesMax).toBeGreaterThan(2 * pagesMin);
});

test.each([
  ["after a commit", SQLITE_WAL_PAGES, false],
  ["in a lull", SQLITE_LULL.pagesMin, false],
  ["that was asked for", 1, true],
])("the journal outlasts a failed checkpoint %s", async (_, pages, isAsked) => {
  const { connection, clock, checkpoints, write, pagesIn } = openStore();
  const pragma = connection.pragma.bind(connection);
  const failing = vi.spyOn(connection, "pragma").mockImplementation((text) => {
    if (!/PASSIVE|TRUNCATE/.test(text)) return pragma(text);
    // As Linux reports a failed sync only once.
    failing.mockRestore();
    throw new Error("disk I/O error");
  });
  write(pages);
  if (isAsked) checkpoints.empty();
  await clock.advance(2 * SQLITE_IDLE_MS);
  expect(() => checkpoints.refuseAfterFailure()).toThrow("disk I/O error");
  connection.close();
  expect(pagesIn("-wal")).toBeGreaterThan(pages);
});

test("a larger write buffer puts the checkpoint off while commits follow each other", () => {
  const { write, pagesIn } = openStore(3 * SQLITE_WAL_PAGES);
  write(2 * SQLITE_WAL_PAGES);
  expect(pagesIn("")).toBeLessThan(SQLITE_WAL_PAGES);
  write(SQLITE_WAL_PAGES);
  expect(pagesIn("")).toBeGreaterThan(3 * SQLITE_WAL_PAGES);
});
