import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createMappedFile } from "./mapped-file.js";

test("a new file is written whole, and one that is there keeps its locks", () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-mapped-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "lock");
  createMappedFile(path, 10_000);
  expect(readFileSync(path)).toEqual(Buffer.alloc(10_000));
  writeFileSync(path, "a reader");
  createMappedFile(path, 10_000);
  expect(readFileSync(path, "utf8")).toBe("a reader");
});
