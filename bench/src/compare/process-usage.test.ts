import {
  closeSync,
  fdatasyncSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { directoryBytes, processUsage } from "./process-usage.js";

test("pages that are written anew count as what they are", () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-usage-"));
  const file = openSync(join(directory, "file"), "w");
  writeSync(file, Buffer.alloc(8 << 20, 1));
  fdatasyncSync(file);
  const before = processUsage(process.pid).writtenBytes;
  for (let i = 0; i < 20; i++) {
    writeSync(file, Buffer.alloc(4_096, 2), 0, 4_096, i * 400_000);
    fdatasyncSync(file);
  }
  const after = processUsage(process.pid).writtenBytes;
  closeSync(file);
  rmSync(directory, { recursive: true });
  // Only Linux tells; 80 KB are written, and others may write in this process meanwhile.
  expect((after ?? 0) - (before ?? 0)).toBeLessThan(4_000_000);
});

test("a file with two names occupies its disk once", () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-usage-"));
  writeFileSync(join(directory, "table"), Buffer.alloc(100_000, 1));
  const alone = directoryBytes(directory);
  mkdirSync(join(directory, "links"));
  linkSync(join(directory, "table"), join(directory, "links", "table"));
  const linked = directoryBytes(directory);
  rmSync(directory, { recursive: true });
  expect(alone).toBeGreaterThan(0);
  expect(linked).toBe(alone);
});
