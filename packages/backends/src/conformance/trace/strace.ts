// Runs a child under strace, and reads its output. Source: strace(1).
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { systemCode } from "@kvorum/base";
import type { ConformanceContext } from "../context.js";
import { TRACE } from "../process/child.js";

/** A system call as it begins. Its arguments are strace's text; see `textOf` and `pathOf`. */
export interface Call {
  readonly thread: number;
  readonly name: string;
  readonly args: readonly string[];
}

export interface Result {
  /** Negative if the call failed. */
  readonly value: number;
  /** The file that a returned descriptor is open on. */
  readonly path: string | undefined;
  readonly isInjected: boolean;
}

export interface TraceListener {
  /** @returns what to call when it has ended */
  onCall(call: Call): (result: Result) => Promise<void> | undefined;
  /** Every thread is stopped, and all of their calls were seen. They go on when this resolves. */
  onStop(): Promise<void>;
}

export interface Tampering {
  /** The calls after which the process stops, as a regular expression of their names. */
  readonly stopsAfter?: string;
  /** This call fails with EIO. strace counts the calls of each name in each thread, from 1. */
  readonly fails?: { readonly name: string; readonly number: number };
  /** The first write to this file fails with ENOSPC. The trace then shows no other file. */
  readonly fullAt?: string;
}

export const SYNC_CALLS = "f(data)?sync|msync";
/** A listener gets the calls that copy from another descriptor as plain writes. */
export const WRITE_CALLS = "p?writev?(64|2)?|copy_file_range|splice|sendfile(64)?";
/** The calls that can create, truncate, rename or remove a file. */
export const NAME_CALLS = "(open|rename|link|unlink|mkdir)(at2?)?|creat|rmdir|f?truncate(64)?";
const OTHER_CALLS = "lseek|fallocate|mmap2?|sync(fs)?";

/** The words to put before a command. With -D, the command stays its parent's direct child. */
export function straceCommand({ stopsAfter, fails, fullAt }: Tampering): string[] {
  const calls = (...names: string[]) => `/^(${names.join("|")})$`;
  return [
    ...["strace", "-D", "-f", "-q", "-y", "-xx", "-s", "16", "-e", "signal=SIGSTOP"],
    // strace can't open the socket that Node makes for a pipe by its path.
    ...["-o", `|exec cat >&${TRACE}`],
    ...["-e", `trace=${calls(SYNC_CALLS, WRITE_CALLS, NAME_CALLS, OTHER_CALLS)}`],
    ...(stopsAfter ? ["-e", `inject=${calls(stopsAfter)}:signal=SIGSTOP`] : []),
    ...(fails ? ["-e", `inject=${fails.name}:error=EIO:when=${fails.number}`] : []),
    ...(fullAt ? ["-P", fullAt, "-e", `inject=${calls(WRITE_CALLS)}:error=ENOSPC:when=1`] : []),
  ];
}

/** Ends the running check unless strace is installed and allowed to trace. */
export function requireStrace(context: ConformanceContext): void {
  if (process.platform !== "linux") context.cannotCheck("this needs Linux and strace");
  // Without -D, since only then does strace's own failure show in the exit code.
  const args = straceCommand({ stopsAfter: "syncfs" }).filter((word) => word !== "-D");
  const { error, status, stderr } = spawnSync(args[0]!, [...args.slice(1), "true"], {
    stdio: ["ignore", "ignore", "pipe", "ignore", "pipe"],
    encoding: "utf8",
  });
  if (error !== undefined) context.cannotCheck("this needs strace; install it");
  if (status === 0) return;
  context.cannotCheck(`this needs strace, which fails here: ${stderr.trim().split("\n").at(-1)}`);
}

/**
 * Passes a trace to the listener until the process `pid` ends, and then kills what that started.
 * strace prints a call's end before the thread goes on, so a cause always precedes its effect.
 */
export async function followTrace(
  lines: AsyncIterable<string>,
  pid: number,
  listener: TraceListener,
): Promise<void> {
  const tracees = new Tracees();
  const unfinished = new Map<number, ReturnType<TraceListener["onCall"]>>();
  try {
    for await (const line of lines) {
      const [, id, text = ""] = /^(\d+) +(.*)$/.exec(line) ?? [];
      if (id === undefined) continue;
      const thread = Number(id);
      if (text.startsWith("+++") && thread === pid) return;
      tracees.note(thread, text);
      const [, name, args] = /^(\w+)\((.*?)(?: <unfinished \.\.\.>$|\) += )/.exec(text) ?? [];
      if (name) unfinished.set(thread, listener.onCall(callOf(thread, name, args!.split(", "))));
      const [, value, rest] = /\) += (-?\d+|0x\w+)(.*)$/.exec(text) ?? [];
      if (value !== undefined) {
        const isInjected = rest!.endsWith("(INJECTED)") && Number(value) < 0;
        await unfinished.get(thread)?.({ value: Number(value), path: pathOf(rest!), isInjected });
        unfinished.delete(thread);
      } else if (tracees.stopAll()) {
        await listener.onStop();
        tracees.resume();
      }
    }
  } finally {
    tracees.kill();
  }
}

/** `fs.copyFile` and `cp` write by these calls. Source: copy_file_range(2), splice(2), sendfile(2). */
function callOf(thread: number, name: string, args: readonly string[]): Call {
  if (name.startsWith("sendfile")) return { thread, name: "write", args: args.slice(0, 1) };
  if (name !== "copy_file_range" && name !== "splice") return { thread, name, args };
  const offset = /^\[(\d+)\]/.exec(args[3]!)?.[1];
  if (offset === undefined) return { thread, name: "write", args: [args[2]!] };
  return { thread, name: "pwrite64", args: [args[2]!, offset] };
}

/** The text of a string argument. */
export function textOf(arg: string): string {
  return Buffer.from(/(\\x\w\w)+/.exec(arg)?.[0].replaceAll("\\x", "") ?? "", "hex").toString();
}

/** The file of a descriptor, unless it was removed. */
export function pathOf(arg: string): string | undefined {
  return /^\w*<(\\x\w\w)+>(?!\(deleted\))/.test(arg) ? textOf(arg) : undefined;
}

/** The traced processes; an engine may keep its store in a process of its own. */
class Tracees {
  readonly #threads = new Set<number>();
  readonly #processes = new Set<number>();
  readonly #stopped = new Set<number>();
  readonly #signalled = new Set<number>();

  note(thread: number, text: string): void {
    if (text.startsWith("+++")) {
      for (const set of [this.#threads, this.#processes, this.#stopped]) set.delete(thread);
      return;
    }
    if (text.startsWith("--- stopped")) this.#stopped.add(thread);
    if (this.#threads.has(thread)) return;
    this.#threads.add(thread);
    const status = unlessGone(() => readFileSync(`/proc/${thread}/status`, "utf8"));
    const [, pid] = /^Tgid:\s*(\d+)/m.exec(status ?? "") ?? [];
    if (pid !== undefined) this.#processes.add(Number(pid));
  }

  /** Once a thread has stopped, stops the other processes. @returns whether all have stopped */
  stopAll(): boolean {
    if (this.#stopped.size === 0) return false;
    for (const pid of this.#processes) {
      if (this.#processes.size === 1 || this.#signalled.has(pid)) continue;
      this.#signalled.add(pid);
      unlessGone(() => process.kill(pid, "SIGSTOP"));
    }
    if (this.#stopped.size < this.#threads.size) return false;
    return [...this.#processes]
      .flatMap((pid) => unlessGone(() => readdirSync(`/proc/${pid}/task`)) ?? [])
      .every((thread) => this.#stopped.has(Number(thread)));
  }

  resume(): void {
    this.#stopped.clear();
    this.#signalled.clear();
    for (const pid of this.#processes) unlessGone(() => process.kill(pid, "SIGCONT"));
  }

  kill(): void {
    for (const pid of this.#processes) unlessGone(() => process.kill(pid, "SIGKILL"));
  }
}

function unlessGone<Value>(use: () => Value): Value | undefined {
  try {
    return use();
  } catch (error) {
    if (systemCode(error) !== "ESRCH" && systemCode(error) !== "ENOENT") throw error;
    return undefined;
  }
}
