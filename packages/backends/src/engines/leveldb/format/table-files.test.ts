import { readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { TableFiles } from "./table-files.ts";

const directory = scratchDirectory("table-files");

test("a view reads any number of tables with few descriptors", () => {
  const numbers = Array.from({ length: 200 }, (_, i) => i + 1);
  for (const number of numbers) {
    const name = `${String(number).padStart(6, "0")}.ldb`;
    writeFileSync(join(directory, name), Buffer.of(number));
  }
  const files = new TableFiles(directory);
  const tables = numbers.map((number) => files.table(number));
  // The system gives the lowest free number to the next file that is opened.
  const descriptors = new Set<number>();
  for (let round = 0; round < 2; round++) {
    for (const [i, table] of tables.entries()) {
      const byte = Buffer.alloc(1);
      readSync(table.descriptor, byte, 0, 1, 0);
      expect(byte[0]).toBe(numbers[i]);
      descriptors.add(table.descriptor);
    }
  }
  expect(descriptors.size).toBeLessThan(100);
  files.close();
});
