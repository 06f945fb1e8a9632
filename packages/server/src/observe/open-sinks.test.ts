import { execFileSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { observeLimits } from "./limits.js";
import { descriptorSink } from "./open-sinks.js";

test("a reader that stands still is waited for once, and then gets whole lines again", () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-sink-"));
  execFileSync("mkfifo", [join(directory, "pipe")]);
  const pipe = openSync(join(directory, "pipe"), constants.O_RDWR | constants.O_NONBLOCK);
  const wait = vi.spyOn(Atomics, "wait");
  onTestFinished(() => {
    wait.mockRestore();
    closeSync(pipe);
    rmSync(directory, { recursive: true });
  });
  const sink = descriptorSink(pipe);
  for (let i = 0; i < 10; i++) sink.write(`${"x".repeat(2_000_000)}\n`);
  expect(wait).toHaveBeenCalledTimes(observeLimits.stalledReaderWaitMsMax);
  const read = Buffer.alloc(2_000_000);
  readSync(pipe, read);
  sink.write("next\n");
  expect(read.toString("utf8", 0, readSync(pipe, read))).toBe("\nnext\n");
});
