// Standard output and standard error that neither hang a server nor disturb other programs.
const { constants, fstatSync, openSync, readlinkSync, writeSync } = require("node:fs");

/** @typedef {(bytes: Buffer) => number} TryWrite */

/** What a pipe that polls as writable takes without blocking. Source: PIPE_BUF in limits.h. */
const PIPE_BUF_BYTES = process.platform === "linux" ? 4_096 : 512;
/** The same limit for a terminal. Linux allocates its buffers in this unit. */
const TERMINAL_BYTES = 256;
/** The value is the same on Linux and macOS. Source: poll.h. */
const POLLOUT = 4;
/** The longest pause before a stream tries a stalled reader again. */
const RETRY_MS_MAX = 50;

/**
 * Replaces `process.stdout` or `process.stderr` before anything touches it, which loading some of
 * Node's modules does. Node's own streams have two faults:
 *
 * - They set O_NONBLOCK on a pipe or socket, for all programs that share it. Those then lose output.
 * - They block on a terminal, so a server would hang after Ctrl-S or with a dead SSH connection.
 * @param {number} fd
 * @param {import("./start.cjs").Run} run
 */
function replaceStream(fd, run) {
  if (process.platform === "win32") return;
  const stats = fstatSync(fd);
  const isTerminal = run === "long" && stats.isCharacterDevice() && require("node:tty").isatty(fd);
  if (!stats.isFIFO() && !stats.isSocket() && !isTerminal) return;
  const name = fd === 1 ? "stdout" : "stderr";
  const own = reopen(fd);
  /** @type {import("node:stream").Writable & { tryWrite?: TryWrite; fd?: number; isTTY?: true }} */
  let value;
  if (own === undefined) {
    value = retryingStream(sharedWriter({ fd, run, isTerminal }));
  } else if (isTerminal) {
    value = retryingStream((bytes) => writeSync(own, bytes));
  } else {
    value = new (require("node:net").Socket)({ fd: own, readable: false, writable: true });
    // The log gets a descriptor of its own: the stream closes `own` at an error, and another file
    // would get that number.
    const forLog = run === "long" ? reopen(fd) : undefined;
    if (forLog !== undefined) value.tryWrite = (bytes) => writeSync(forLog, bytes);
  }
  // A tool passes this descriptor to its child processes.
  value.fd = fd;
  if (isTerminal) value.isTTY = true;
  Object.defineProperty(process, name, { value });
}

/**
 * Opens the pipe or terminal again, so that O_NONBLOCK is set for this process alone.
 * @param {number} fd
 * @returns undefined for a socket, another user's file, a pipe without a reader, or without /proc
 */
function reopen(fd) {
  const path = `/proc/self/fd/${fd}`;
  try {
    // Opening the master side of a terminal would create a new terminal.
    if (readlinkSync(path).endsWith("/ptmx")) return undefined;
    return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return undefined;
  }
}

/**
 * A non-blocking write to a descriptor that has to stay blocking: it polls first. It can still
 * block if another writer takes the free space in between, until the reader has read some more.
 * @param {object} options
 * @param {number} options.fd
 * @param {import("./start.cjs").Run} options.run
 * @param {boolean} options.isTerminal
 * @returns {TryWrite}
 */
function sharedWriter({ fd, run, isTerminal }) {
  // Most runs of a tool print little, and loading koffi would slow each of them down.
  let unpolledBytes = run === "short" ? PIPE_BUF_BYTES : 0;
  /** @type {(() => boolean) | undefined} */
  let isWritable;
  return (bytes) => {
    unpolledBytes -= bytes.length;
    if (unpolledBytes < 0) isWritable ??= loadPoll(fd);
    if (isWritable?.() === false) throw Object.assign(new Error("EAGAIN"), { code: "EAGAIN" });
    return writeSync(fd, isTerminal ? terminalPart(bytes) : bytes.subarray(0, PIPE_BUF_BYTES));
  };
}

/**
 * What a terminal that polls as writable takes without blocking. Linux checks for space again at
 * each control character, such as a newline, so those go one by one.
 * @param {Buffer} bytes
 */
function terminalPart(bytes) {
  const part = bytes.subarray(0, TERMINAL_BYTES);
  const control = part.findIndex((byte) => byte < 0x20);
  return control < 0 ? part : part.subarray(0, Math.max(control, 1));
}

/**
 * @param {number} fd
 * @returns a function that says whether a write would return at once, if only with an error
 */
function loadPoll(fd) {
  const poll = require("koffi").load(null).func("int poll(void *, unsigned long, int)");
  // struct pollfd { int fd; short events; short revents; }
  const request = new Int16Array(4);
  new Int32Array(request.buffer)[0] = fd;
  request[2] = POLLOUT;
  return () => poll(request, 1, 0) > 0;
}

/**
 * A stream that writes at once what the reader takes, and the rest later, as Node's does for a pipe.
 * @param {TryWrite} tryWrite never waits: it returns the number of bytes written, or throws EAGAIN.
 *   The server's log finds it on the stream and calls it directly (observe/open-sinks.ts).
 */
function retryingStream(tryWrite) {
  /** @type {(bytes: Buffer, done: (error?: Error) => void, pauseMs: number) => void} */
  const write = (bytes, done, pauseMs) => {
    let rest = bytes;
    try {
      while (rest.length > 0) rest = rest.subarray(tryWrite(rest));
    } catch (thrown) {
      const error = /** @type {NodeJS.ErrnoException} */ (thrown);
      if (error.code !== "EAGAIN") return done(error);
    }
    if (rest.length === 0) return done();
    const nextMs = rest.length < bytes.length ? 1 : Math.min(pauseMs + 1, RETRY_MS_MAX);
    setTimeout(write, nextMs, rest, done, nextMs);
  };
  const { Writable } = require("node:stream");
  const stream = new Writable({ write: (bytes, _encoding, done) => write(bytes, done, 0) });
  return Object.assign(stream, { tryWrite });
}

module.exports = { replaceStream };
