import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SimulatedClock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test, vi } from "vitest";
import { RotatingFile } from "./rotating-file.ts";

test.each(["logs", "logs/a.log"])("the log goes on in a new file after %s was removed", (gone) => {
  const directory = scratchDirectory("rotating");
  const path = join(directory, "logs/a.log");
  const rotation = {
    maxSizeBytes: 10,
    maxAgeMs: 0,
    maxBackups: 0,
    localTime: false,
    compress: true,
  };
  const file = new RotatingFile({ path, rotation, clock: new SimulatedClock() });
  file.write("before\n");
  rmSync(join(directory, gone), { recursive: true });
  file.write("after\n");
  file.close();
  expect(readFileSync(path, "utf8")).toBe("after\n");
});

test("old files are put in order at the start, and all keep the rights of the log", async () => {
  const directory = scratchDirectory("rotating");
  const [old, recent] = ["a-2020-01-01T00-00-00.000.log", "a-2999-01-01T00-00-00.000.log"];
  for (const name of ["a.log", old, recent])
    writeFileSync(join(directory, name), "line\n", { mode: 0o640 });
  const rotation = {
    maxSizeBytes: 8,
    maxAgeMs: 1e9,
    maxBackups: 0,
    localTime: false,
    compress: true,
  };
  const file = new RotatingFile({ path: join(directory, "a.log"), rotation, clock: nodeClock });
  await vi.waitFor(() => expect(readdirSync(directory)).toEqual([`${recent}.gz`, "a.log"]));
  const { mode } = statSync(join(directory, "a.log"));
  file.write("next\n");
  file.close();
  const packed = expect.stringMatching(/gz$/);
  await vi.waitFor(() => expect(readdirSync(directory)).toEqual([packed, packed, "a.log"]));
  for (const name of readdirSync(directory))
    expect(statSync(join(directory, name)).mode).toBe(mode);
});
