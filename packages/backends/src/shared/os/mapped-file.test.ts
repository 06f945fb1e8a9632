import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test, vi } from "vitest";
import { createMappedFile } from "./mapped-file.ts";

vi.mock("node:fs", async (original) => ({
  ...(await original()),
  statfsSync() {
    throw Object.assign(new Error("function not implemented"), { code: "ENOSYS" });
  },
}));

test("a new file is written whole and an old one is kept, on a file system of unknown type", () => {
  const directory = scratchDirectory("mapped");
  const path = join(directory, "lock");
  createMappedFile(path, 10_000);
  expect(readFileSync(path)).toEqual(Buffer.alloc(10_000));
  writeFileSync(path, "a reader");
  createMappedFile(path, 10_000);
  expect(readFileSync(path, "utf8")).toBe("a reader");
});
