import { closeSync, constants, openSync, statSync, writeSync } from "node:fs";
import type { Clock } from "@kvorum/base";
import type { LoggingConfig } from "../config/config.ts";
import { JOURNAL_OUTPUT } from "../config/log-config.ts";
import { JOURNAL_SOCKET, Journal, journalEntry } from "./journal.ts";
import { observeLimits } from "./limits.ts";
import type { LogSink } from "./log-sink.ts";
import { RotatingFile } from "./rotating-file.ts";

const NEWLINE = 0x0a;
const FILE_MODE = 0o600;

/** Opening these paths would give a descriptor that blocks, or fail on a socket or another user's pipe. */
const STDOUT_NAMES = ["stdout", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];
const STDERR_NAMES = ["stderr", "/dev/stderr", "/dev/fd/2", "/proc/self/fd/2"];

/** Writes what the reader takes now. @returns the number of bytes written @throws EAGAIN */
type TryWrite = (bytes: Buffer) => number;

/** The sinks that the configuration asks for. @throws when a file can't be opened */
export function openSinks(config: LoggingConfig, clock: Clock): readonly LogSink[] {
  if (config.outputs.includes(JOURNAL_OUTPUT)) {
    return [journalSink(new Journal(JOURNAL_SOCKET), config.format, streamSink(process.stderr))];
  }
  // As in zap: /dev/null silences all other outputs.
  const outputs = config.outputs.includes("/dev/null") ? [] : [...new Set(config.outputs)];
  const sinks = outputs.map((output) => openSink(output, config, clock));
  return config.format === "console" ? sinks.map(toConsole) : sinks;
}

function openSink(output: string, config: LoggingConfig, clock: Clock): LogSink {
  if (output === "default") return streamSink(process.stderr);
  const path = output.startsWith("file://") ? output.slice("file://".length) : output;
  if (STDOUT_NAMES.includes(path)) return streamSink(process.stdout);
  if (STDERR_NAMES.includes(path)) return streamSink(process.stderr);
  // A pipe or a terminal is never rotated.
  if (config.rotation && statSync(path, { throwIfNoEntry: false })?.isFile() !== false) {
    return new RotatingFile({ path, rotation: config.rotation, clock });
  }
  const descriptor = openNonBlocking(path);
  return { write: descriptorSink(descriptor).write, close: () => closeSync(descriptor) };
}

/** Waits for a slow journald as `lineSink` does. As in etcd, a refused line goes to `fallback`. */
export function journalSink(
  journal: Journal,
  format: LoggingConfig["format"],
  fallback: LogSink,
): LogSink {
  let isStalled = false;
  const write = (json: string): void => {
    const message = format === "console" ? formatConsole(json) : json;
    const waitMsMax = isStalled ? 0 : observeLimits.stalledReaderWaitMsMax;
    const entry = journalEntry({ json, message });
    isStalled = writeAll((bytes) => journal.send(bytes), entry, waitMsMax) === 0;
    if (isStalled) fallback.write(message);
  };
  return { write, close: () => journal.close() };
}

/** O_NONBLOCK changes nothing for a regular file. */
function openNonBlocking(path: string): number {
  const flags = constants.O_APPEND | constants.O_NONBLOCK | constants.O_NOCTTY;
  try {
    return openSync(path, flags | constants.O_WRONLY | constants.O_CREAT, FILE_MODE);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENXIO") throw error;
    // A named pipe that has no reader yet. Opened this way, it buffers the first lines for one.
    return openSync(path, flags | constants.O_RDWR);
  }
}

/**
 * The executable gives its streams a `tryWrite` where their descriptor may block
 * (scripts/package/launcher/). In an embedding program, Node has made a pipe non-blocking.
 */
export function streamSink(stream: { readonly fd: number; readonly tryWrite?: TryWrite }): LogSink {
  return stream.tryWrite === undefined ? descriptorSink(stream.fd) : lineSink(stream.tryWrite);
}

/** A `lineSink` on a regular file or a non-blocking descriptor, which stays the caller's. */
export function descriptorSink(descriptor: number): LogSink {
  return lineSink((bytes) => writeSync(descriptor, bytes));
}

/**
 * Writes whole lines, even if a pipe accepts only part at a time. A slow reader gets one short
 * wait, and no other until it has taken a line. If it keeps stalling or has gone, or the disk is
 * full, lines are lost: a node must not block on its log.
 */
function lineSink(tryWrite: TryWrite): LogSink {
  let isStalled = false;
  let isCut = false;
  const write = (line: string): void => {
    const bytes = Buffer.from(isCut ? `\n${line}` : line, "utf8");
    const done = writeAll(tryWrite, bytes, isStalled ? 0 : observeLimits.stalledReaderWaitMsMax);
    isStalled = done < bytes.length;
    if (done > 0) isCut = bytes[done - 1] !== NEWLINE;
  };
  const breakLine = (): void => {
    isCut = true;
  };
  return { write, breakLine, close: () => {} };
}

/** @returns the bytes that were written */
function writeAll(tryWrite: TryWrite, bytes: Buffer, waitMsMax: number): number {
  let done = 0;
  for (let waitedMs = 0; done < bytes.length;) {
    try {
      done += tryWrite(bytes.subarray(done));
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

/**
 * A JSON line of the log as text for people: the parts in the order of zap's console encoder, set
 * apart by tabs, with the remaining fields as JSON.
 */
function formatConsole(jsonLine: string): string {
  const { level, ts, caller, msg, ...fields } = JSON.parse(jsonLine) as Record<string, unknown>;
  const rest = Object.keys(fields).length === 0 ? "" : `\t${JSON.stringify(fields)}`;
  return `${ts}\t${level}\t${caller}\t${msg}${rest}\n`;
}
