import { closeSync, read, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { Writable } from "node:stream";
import { isatty } from "node:tty";
import { promisify } from "node:util";
import { decodeText } from "@kvorum/base";
import { ignoreSignalEcho, nodeClock } from "@kvorum/base/node";
import { CtlError, ExitCode, failure } from "./ctl-error.ts";
import type { Io, Sink } from "./io.ts";

const INTERRUPTS = ["SIGINT", "SIGTERM"] as const;
/** Those that end a process by default, except the faults, and those that Node uses or ignores. */
const OTHER_ENDING_SIGNALS = [
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGXCPU",
  "SIGIO",
  "SIGPWR",
  "SIGSTKFLT",
] as const;

export interface ProcessOptions {
  /** For a tool whose commands must remove their files: any signal that ends a process interrupts. */
  readonly interruptsOnAnySignal?: boolean;
}

/** The process's own standard streams, environment and signals. */
export function processIo(options: ProcessOptions = {}): Io & { leaveInput(): void } {
  let input: NodeJS.ReadStream | undefined;
  let interrupted: AbortSignal | undefined;
  process.stdout.on("error", endWithOutput);
  // After a terminal or a pipe has closed there is nobody to tell, and the command must clean up.
  process.stderr.on("error", () => {});
  closeLostTerminalsAtExit();
  // Set by the executables if SIGHUP was ignored at startup, as under nohup: keep ignoring it.
  const ignoresHangup = process.env.KVORUM_NOHUP === "1";
  if (ignoresHangup) process.on("SIGHUP", () => {});
  const others = OTHER_ENDING_SIGNALS.filter(
    (signal) => options.interruptsOnAnySignal && !(signal === "SIGHUP" && ignoresHangup),
  );
  return {
    stdout: sink(process.stdout),
    stderr: sink(process.stderr),
    // Only who reads it makes a pipe non-blocking.
    get stdin() {
      input = process.stdin;
      return input;
    },
    isInputTerminal: isatty(0),
    leaveInput: () => void input?.unref?.(),
    env: process.env,
    selfCommand: [process.execPath, process.argv[1]!],
    get interrupted() {
      // One for all steps of a command, or a signal between two of them would be lost.
      interrupted ??= onInterrupt(others);
      return interrupted;
    },
    askSecret,
    takeLine,
    outlast,
  };
}

/** A reader that went away, as `head` does, ends the command without a word; a full disk is a failure. */
function endWithOutput(error: NodeJS.ErrnoException): never {
  if (error.code === "EPIPE") process.exit(0);
  writeSync(2, `Error: cannot write to standard output: ${error.message}\n`);
  process.exit(ExitCode.error);
}

/** At exit Node restores the terminal's modes, and aborts with a core dump if it has been closed. */
function closeLostTerminalsAtExit(): void {
  const terminals = [0, 1, 2].filter(isatty);
  process.on("exit", () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
}

/** From now on, the first SIGINT or SIGTERM is the command's to handle, and each of `others`. */
function onInterrupt(others: readonly NodeJS.Signals[]): AbortSignal {
  const interrupted = new AbortController();
  // These repeat without anybody insisting: both the shell and the kernel send a hang-up.
  for (const signal of others) process.on(signal, () => interrupted.abort(signal));
  for (const signal of INTERRUPTS) {
    process.on(signal, function interrupt() {
      ignoreSignalEcho(signal);
      process.off(signal, interrupt);
      interrupted.abort(signal);
    });
  }
  return interrupted.signal;
}

async function outlast<Result>(work: Promise<Result>): Promise<Result> {
  const passOver = () => {};
  for (const signal of INTERRUPTS) process.on(signal, passOver);
  try {
    return await work;
  } finally {
    for (const signal of INTERRUPTS) process.off(signal, passOver);
  }
}

function sink(stream: NodeJS.WriteStream & { readonly fd: number }): Sink {
  return {
    lend: () => new Promise((resolve) => stream.write("", () => resolve(stream.fd))),
    write: (bytes) => {
      stream.write(bytes);
    },
    get isTerminal() {
      return stream.isTTY === true;
    },
    get columns() {
      return stream.columns ?? 80;
    },
  };
}

/** Several lines may come at once if they are pasted. */
const typedAhead: string[] = [];

async function askSecret(prompt: string): Promise<string> {
  writeSync(2, prompt);
  if (typedAhead.length === 0) await (isatty(0) ? readUnseen() : readPiped());
  writeSync(2, "\n");
  const line = typedAhead.shift();
  if (line !== undefined) return line;
  throw new CtlError("error", "failed to ask password: the input has ended");
}

async function readPiped(): Promise<void> {
  const bytes = await takeLine();
  const decoded = decodeText(bytes);
  // As from a terminal: the same bytes give the same password each time.
  const text = decoded.kind === "text" ? decoded.text : bytes.toString();
  if (text !== "") typedAhead.push(...text.replace(/\r?\n$/, "").split(/\r?\n/));
}

/** Resolves with a line, or at the end of the input. */
async function readUnseen(): Promise<void> {
  if (process.stdin.readableEnded) return;
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({
    input: process.stdin,
    output: silent,
    terminal: true,
  });
  lines.on("line", (line) => typedAhead.push(line));
  await new Promise((resolve) => lines.once("line", resolve).once("close", resolve));
  lines.close();
}

const NEWLINE = 0x0a;
/** Between two tries at an input that somebody has made non-blocking. */
const RETRY_MS = 10;

/**
 * Reads exactly one line from standard input, including its end: the rest may be for the script's
 * next command. Returns an empty buffer at the end of the input.
 * @throws CtlError when it can't be read
 */
async function takeLine(): Promise<Buffer> {
  const bytes: number[] = [];
  for (let byte = await takeByte(); byte !== undefined; byte = await takeByte()) {
    bytes.push(byte);
    if (byte === NEWLINE) break;
  }
  return Buffer.from(bytes);
}

async function takeByte(): Promise<number | undefined> {
  const buffer = Buffer.alloc(1);
  for (;;) {
    try {
      const { bytesRead } = await promisify(read)(0, buffer, 0, 1, null);
      return bytesRead === 0 ? undefined : buffer[0];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") {
        throw failure("error", error, "cannot read standard input");
      }
    }
    await new Promise<void>((resolve) => nodeClock.after(RETRY_MS, resolve));
  }
}
