import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimulatedClock } from "@kvorum/base";
import { expect, onTestFinished, test } from "vitest";
import { RotatingFile } from "./rotating-file.js";

test.each(["logs", "logs/a.log"])("the log goes on in a new file after %s was removed", (gone) => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-rotating-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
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
