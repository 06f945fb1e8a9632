import { closeSync, openSync, writeSync } from "node:fs";
import type { Clock } from "@kvorum/base";
import type { LoggingConfig } from "../config/config.js";
import { formatConsole } from "./console-format.js";
import { observeLimits } from "./limits.js";
import type { LogSink } from "./log-sink.js";
import { RotatingFile } from "./rotating-file.js";

const NEWLINE = 0x0a;
const FILE_MODE = 0o600;

/** The sinks that the configuration asks for. @throws when a file can't be opened */
export function openSinks(config: LoggingConfig, clock: Clock): readonly LogSink[] {
  // As in zap: /dev/null silences all other outputs.
  const outputs = config.outputs.includes("/dev/null") ? [] : [...new Set(config.outputs)];
  const sinks = outputs.map((output) => openSink(output, config, clock));
  return config.format === "console" ? sinks.map(toConsole) : sinks;
}

function openSink(output: string, config: LoggingConfig, clock: Clock): LogSink {
  // The descriptors of the streams, which don't block where they are pipes.
  if (output === "stdout") return descriptorSink(process.stdout.fd);
  if (output === "stderr" || output === "default") return descriptorSink(process.stderr.fd);
  const path = output.startsWith("file://") ? output.slice("file://".length) : output;
  if (config.rotation) return new RotatingFile({ path, rotation: config.rotation, clock });
  const descriptor = openSync(path, "a", FILE_MODE);
  return { write: descriptorSink(descriptor).write, close: () => closeSync(descriptor) };
}

/**
 * Writes whole lines, even if a pipe accepts only part at a time. A slow reader (EAGAIN) gets one
 * short wait, and no other until it has taken a line. If it keeps stalling or has gone, or the disk
 * is full, lines are lost: a node must not block on its log.
 */
export function descriptorSink(descriptor: number): LogSink {
  let isStalled = false;
  let isCut = false;
  const write = (line: string): void => {
    const bytes = Buffer.from(isCut ? `\n${line}` : line, "utf8");
    const done = writeAll(descriptor, bytes, isStalled ? 0 : observeLimits.stalledReaderWaitMsMax);
    isStalled = done < bytes.length;
    if (done > 0) isCut = bytes[done - 1] !== NEWLINE;
  };
  return { write, close: () => {} };
}

/** @returns the bytes that were written */
function writeAll(descriptor: number, bytes: Buffer, waitMsMax: number): number {
  let done = 0;
  for (let waitedMs = 0; done < bytes.length; ) {
    try {
      done += writeSync(descriptor, bytes, done);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || ++waitedMs > waitMsMax) break;
      Atomics.wait(WAITER, 0, 0, 1);
    }
  }
  return done;
}

/** Only there to be waited on, a millisecond at a time. */
const WAITER = new Int32Array(new SharedArrayBuffer(4));

function toConsole(sink: LogSink): LogSink {
  return { write: (line) => sink.write(formatConsole(line)), close: () => sink.close() };
}
