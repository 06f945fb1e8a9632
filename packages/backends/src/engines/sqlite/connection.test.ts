import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openConnection } from "./connection.js";

test("a sync is one of the drive, also on macOS", () => {
  const connection = openConnection(":memory:");
  expect(connection.pragma("fullfsync", { simple: true })).toBe(1);
  connection.close();
});

test("as much of a store is mapped as SQLite can map", () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-sqlite-map-"));
  const connection = openConnection(join(directory, "data.sqlite"));
  const mapped = connection.pragma("mmap_size", { simple: true });
  expect(mapped).toBe(connection.pragma(`mmap_size = ${2 ** 40}`, { simple: true }));
  connection.close();
  rmSync(directory, { recursive: true });
});

test("each commit is synced, not only the journal's checkpoints", () => {
  const FULL = 2;
  const connection = openConnection(":memory:");
  expect(connection.pragma("synchronous", { simple: true })).toBe(FULL);
  connection.close();
});
