import {
  closeSync,
  existsSync,
  fdatasyncSync,
  linkSync,
  mkdirSync,
  openSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { devNull } from "node:os";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { directoryBytes, processUsage, usedBetween } from "./process-usage.ts";

test("pages that are written anew count as what they are", ({ skip }) => {
  skip(!existsSync("/proc/self/io"), "this system does not count what a process writes");
  const directory = scratchDirectory("usage");
  const file = openSync(join(directory, "file"), "w");
  writeSync(file, Buffer.alloc(8 << 20, 1));
  fdatasyncSync(file);
  // Like responses to clients, these bytes reach no disk.
  writeFileSync(devNull, Buffer.alloc(64 << 20));
  const before = processUsage(process.pid);
  for (let i = 0; i < 20; i++) {
    writeSync(file, Buffer.alloc(4_096, 2), 0, 4_096, i * 400_000);
    fdatasyncSync(file);
  }
  const after = processUsage(process.pid);
  closeSync(file);
  // 80 KB are written, and others may write in this process meanwhile.
  expect(usedBetween(before, after).writtenBytes).toBeLessThan(4_000_000);
});

test("what a run wrote does not depend on the runs before it", () => {
  const usage = (dirtiedBytes: number, outputBytes: number) => ({
    ...processUsage(process.pid),
    dirtiedBytes,
    outputBytes,
  });
  expect(usedBetween(usage(0, 9_000), usage(500, 9_020)).writtenBytes).toBe(20);
  expect(usedBetween(usage(9_000, 0), usage(9_020, 500)).writtenBytes).toBe(20);
});

test("a file with two names occupies its disk once", () => {
  const directory = scratchDirectory("usage");
  writeFileSync(join(directory, "table"), Buffer.alloc(100_000, 1));
  const alone = directoryBytes(directory);
  mkdirSync(join(directory, "links"));
  linkSync(join(directory, "table"), join(directory, "links", "table"));
  const linked = directoryBytes(directory);
  expect(alone).toBeGreaterThan(0);
  expect(linked).toBe(alone);
});
