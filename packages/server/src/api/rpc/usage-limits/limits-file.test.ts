import { renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { LimitsFile } from "./limits-file.ts";

test("a file behind a link is followed, and a bad or missing one changes no limit", async () => {
  const directory = scratchDirectory("limits");
  const path = join(directory, "limits.yaml");
  let version = 0;
  const replace = (keys: string) => {
    const target = join(directory, `v${version++}`);
    writeFileSync(target, `prefixes:\n  /a/: { keys: ${keys} }`);
    symlinkSync(target, `${path}.new`);
    renameSync(`${path}.new`, path);
  };
  const errors: unknown[] = [];
  const logger = recordingLogger((level, _, { error }) => level === "error" && errors.push(error));
  expect(() => new LimitsFile(path, logger)).toThrow("no such file or directory");
  replace("x");
  expect(() => new LimitsFile(path, logger)).toThrow(`${path} has a mistake in line 2`);
  replace("1");
  const file = new LimitsFile(path, logger);
  const limit = () => file.rules.prefixes.get("/a/")!.keys!;
  const after = async (checks: number) => {
    for (let i = 0; i < checks; i++) await file.check();
    return [limit().max, file.error === undefined, errors.length];
  };
  limit().refusals = 7;
  replace("2");
  // The first check finds a file that may be half written.
  expect([await after(1), await after(1)]).toEqual([
    [1, true, 0],
    [2, true, 0],
  ]);
  replace("many");
  expect(await after(5)).toEqual([2, false, 1]);
  replace("3");
  expect(await after(2)).toEqual([3, true, 1]);
  renameSync(path, `${path}.away`);
  expect(await after(5)).toEqual([3, false, 2]);
  renameSync(`${path}.away`, path);
  expect(await after(2)).toEqual([3, true, 2]);
  expect(limit().refusals).toBe(7);
});
