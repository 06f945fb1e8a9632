import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { openConnection } from "./connection.ts";
import { SQLITE_MMAP_BYTES } from "./limits.ts";

test("a sync flushes the drive's cache, also on macOS", () => {
  const connection = openConnection(":memory:");
  expect(connection.pragma("fullfsync", { simple: true })).toBe(1);
  connection.close();
});

test("SQLite maps as much of a store as the engine counts on", () => {
  const directory = scratchDirectory("sqlite-map");
  const connection = openConnection(join(directory, "data.sqlite"));
  const mapped = connection.pragma("mmap_size", { simple: true });
  expect(mapped).toBe(SQLITE_MMAP_BYTES);
  connection.close();
});

test("each commit is synced, not only the journal's checkpoints", () => {
  const FULL = 2;
  // In memory FULL is the default. For a file in WAL mode it is NORMAL.
  const file = join(scratchDirectory("sqlite-sync"), "data.sqlite");
  for (const time of ["created", "opened again"]) {
    const connection = openConnection(file);
    connection.exec("CREATE TABLE IF NOT EXISTS t (a)");
    expect(connection.pragma("synchronous", { simple: true }), time).toBe(FULL);
    connection.close();
  }
});
