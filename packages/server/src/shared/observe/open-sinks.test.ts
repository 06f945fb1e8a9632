import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { SimulatedClock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultLogging } from "../config/log-config.ts";
import { observeLimits } from "./limits.ts";
import { createLogger } from "./logger.ts";
import { descriptorSink, openSinks, streamSink } from "./open-sinks.ts";

test("a stalled reader is waited for once, and then gets whole lines again", () => {
  const directory = scratchDirectory("sink");
  execFileSync("mkfifo", [join(directory, "pipe")]);
  const pipe = openSync(join(directory, "pipe"), constants.O_RDWR | constants.O_NONBLOCK);
  const wait = vi.spyOn(Atomics, "wait");
  onTestFinished(() => {
    wait.mockRestore();
    closeSync(pipe);
  });
  const sink = descriptorSink(pipe);
  for (let i = 0; i < 10; i++) sink.write(`${"x".repeat(2_000_000)}\n`);
  expect(wait).toHaveBeenCalledTimes(observeLimits.stalledReaderWaitMsMax);
  const read = Buffer.alloc(2_000_000);
  readSync(pipe, read);
  sink.write("next\n");
  expect(read.toString("utf8", 0, readSync(pipe, read))).toBe("\nnext\n");
});

const ROTATION = { maxSizeBytes: 1, maxAgeMs: 0, maxBackups: 0, localTime: false, compress: false };

test.each([undefined, ROTATION])("a named pipe needs no reader, with rotation %j", (rotation) => {
  const directory = scratchDirectory("sink");
  const path = join(directory, "pipe");
  execFileSync("mkfifo", [path]);
  const sink = openSinks({ ...defaultLogging, outputs: [path], rotation }, nodeClock)[0]!;
  onTestFinished(() => sink.close());
  sink.write("first\n");
  sink.write(`${"x".repeat(2_000_000)}\n`);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(reader));
  const read = Buffer.alloc(7);
  readSync(reader, read);
  expect(String(read)).toBe("first\nx");
});

test("after a break, a line begins anew although a library has printed half of one", () => {
  let text = "Write error: No space left on device";
  const tryWrite = (bytes: Buffer) => {
    text += bytes;
    return bytes.length;
  };
  const sink = streamSink({ fd: -1, tryWrite });
  const logger = createLogger({ config: defaultLogging, clock: new SimulatedClock(), sink });
  logger.breakLine();
  logger.fatal("the end");
  expect(JSON.parse(text.split("\n")[1]!)).toMatchObject({ level: "fatal", msg: "the end" });
});
