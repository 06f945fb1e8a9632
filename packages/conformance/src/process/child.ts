// Starts a child process that reads its input as JSON from stdin, and writes reports as lines of
// JSON to descriptor 3. Reports don't use stdout, because an engine may print there. They are
// written synchronously, so a crash loses none.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeSync } from "node:fs";
import { createInterface, type Interface } from "node:readline";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { systemCode } from "@kvorum/base";
import { ignoreDebugSignal } from "@kvorum/base/node";

export const REPORTS = 3;
/** The descriptor on which a tracer writes. */
export const TRACE = 4;
const STDERR_KEPT_CHARACTERS = 2_000;
/** Node's exit code if a top-level await is pending and nothing is left that could settle it. */
const UNSETTLED = 13;

export interface Child {
  readonly pid: number;
  kill(): void;
  /**
   * Resolves once the process has exited and its last report is read. The value describes the exit,
   * followed by the tail of the process's stderr.
   */
  readonly ended: Promise<string>;
  /** The tracer's lines, if there is one. */
  readonly trace: Interface | undefined;
}

export interface ChildOptions<Report> {
  readonly input: unknown;
  readonly onReport: (report: Report) => void;
  /** The child leads a process group, so that `killGroup` also ends what it starts. */
  readonly leadsGroup?: boolean;
  /**
   * A command such as strace that runs the child, and writes its output to the descriptor `TRACE`.
   */
  readonly tracer?: readonly string[];
  /** Environment variables that the child gets in addition to this process's. */
  readonly env?: Readonly<Record<string, string>>;
}

export function startChild<Report>(script: URL, options: ChildOptions<Report>): Child {
  const [program, ...args] = [...(options.tracer ?? []), process.execPath, fileURLToPath(script)];
  const child = spawn(program!, args, {
    stdio: ["pipe", "ignore", "pipe", "pipe", options.tracer ? "pipe" : "ignore"],
    env: { ...process.env, ...options.env },
    detached: options.leadsGroup === true,
  });
  // A child that ends before it has read its input is reported by `ended`.
  child.stdin!.on("error", () => {}).end(JSON.stringify(options.input));
  let stderr = "";
  child.stderr!.setEncoding("utf8").on("data", (text: string) => {
    stderr = (stderr + text).slice(-STDERR_KEPT_CHARACTERS);
  });
  const lines = createInterface(child.stdio[REPORTS] as Readable);
  lines.on("line", (line) => options.onReport(JSON.parse(line)));
  const ended = Promise.all([once(child, "exit"), once(lines, "close")]).then(
    ([[code, signal]]) => {
      child.stderr!.destroy();
      if (code === UNSETTLED) return "waited for a promise that nothing could settle";
      return `ended with ${signal ?? `exit code ${code}`}\n${stderr}`.trim();
    },
  );
  const traced = child.stdio[TRACE] as Readable | null;
  // Once nobody reads the trace, it is drained, so that the tracer doesn't block on a full pipe.
  const trace = traced ? createInterface(traced).on("close", () => traced.resume()) : undefined;
  return { pid: child.pid!, kill: () => void child.kill("SIGKILL"), ended, trace };
}

/**
 * Reads the child's input; a child calls it first. It also disables the signal that opens Node's
 * debugger. The input may hold an engine's password, which anyone who attached a debugger could
 * read.
 */
export function childInput<Input>(): Input {
  ignoreDebugSignal();
  return JSON.parse(readFileSync(0, "utf8"));
}

export function report<Report>(message: Report): void {
  writeSync(REPORTS, `${JSON.stringify(message)}\n`);
}

/** Kills what is left of the process group that `pid` leads, or led. */
export function killGroup(pid: number): void {
  // kill(2) would take 0 for this process's own group, and -1 for every process.
  if (!(pid > 1)) return;
  try {
    process.kill(process.platform === "win32" ? pid : -pid, "SIGKILL");
  } catch (error) {
    // macOS returns EPERM for a group of zombies.
    if (systemCode(error) !== "ESRCH" && systemCode(error) !== "EPERM") throw error;
  }
}
