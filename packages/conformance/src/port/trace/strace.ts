// Runs a child under strace, and reads its output. Source: strace(1).
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { systemCode } from "@kvorum/base";
import type { ConformanceContext } from "../../context.ts";
import { TRACE } from "../../process/child.ts";

/** A system call as it begins. Its arguments are strace's text; see `textOf` and `pathOf`. */
export interface Call {
  readonly thread: number;
  readonly name: string;
  readonly args: readonly string[];
}

export interface Result {
  /** The call's return value. It is negative if the call failed. */
  readonly value: number;
  /** If the call returned a descriptor, the path of its file. */
  readonly path: string | undefined;
  /** Whether strace made the call fail. */
  readonly isInjected: boolean;
}

export interface TraceListener {
  /**
   * Called when a system call begins.
   * @returns a function that is called with the call's result
   */
  onCall(call: Call): (result: Result) => Promise<void> | undefined;
  /**
   * Called when SIGSTOP has paused every thread and all of their calls have been reported. The
   * threads resume when the promise resolves.
   */
  onStop(): Promise<void>;
}

/** The stops and failures that strace injects into the traced process. */
export interface Tampering {
  /**
   * The process stops after each call whose name matches this regular expression. It must match no
   * copy between files: the signal would interrupt the copy at its start, each time it is restarted.
   */
  readonly stopsAfter?: string;
  /**
   * The call that fails with EIO. strace numbers the calls from 1, separately for each name and
   * each thread.
   */
  readonly fails?: { readonly name: string; readonly number: number };
  /**
   * The first write to this path fails with ENOSPC. If this is set, strace traces only the calls on
   * this path.
   */
  readonly fullAt?: string;
}

export const SYNC_CALLS = "f(data)?sync|msync";
/** The calls that write from memory to a file. */
export const PLAIN_WRITE_CALLS = "p?writev?(64|2)?";
/**
 * The calls that write to a file. A copy between files, such as sendfile, is reported to the
 * listener as a plain write.
 */
export const WRITE_CALLS = `${PLAIN_WRITE_CALLS}|copy_file_range|splice|sendfile(64)?`;
/** The calls that can create, truncate, rename or remove a file. */
export const NAME_CALLS = "(open|rename|link|unlink|mkdir)(at2?)?|creat|rmdir|f?truncate(64)?";
const OTHER_CALLS = "lseek|fallocate|mmap2?|sync(fs)?";

/**
 * The strace command line to put before the traced command. With -D, the traced command remains a
 * direct child of this process.
 */
export function straceCommand({ stopsAfter, fails, fullAt }: Tampering): string[] {
  const calls = (...names: string[]) => `/^(${names.join("|")})$`;
  return [
    ...["strace", "-D", "-f", "-q", "-y", "-xx", "-s", "16", "-e", "signal=SIGSTOP"],
    // The output goes through `cat`. Node's pipes are sockets, which strace can't open by a path.
    ...["-o", `|exec cat >&${TRACE}`],
    ...["-e", `trace=${calls(SYNC_CALLS, WRITE_CALLS, NAME_CALLS, OTHER_CALLS)}`],
    ...(stopsAfter ? ["-e", `inject=${calls(stopsAfter)}:signal=SIGSTOP`] : []),
    ...(fails ? ["-e", `inject=${fails.name}:error=EIO:when=${fails.number}`] : []),
    ...(fullAt ? ["-P", fullAt, "-e", `inject=${calls(WRITE_CALLS)}:error=ENOSPC:when=1`] : []),
  ];
}

/** Skips the running check unless strace is installed and allowed to trace. */
export function requireStrace(context: ConformanceContext): void {
  if (process.platform !== "linux") context.cannotCheck("this needs Linux and strace");
  // The probe runs without -D, because only then does the exit code show strace's own failure.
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
 * Passes a trace to the listener until the process `pid` ends, and then kills the processes that it
 * started. strace prints a call's result before the thread continues, so in the trace a cause
 * always precedes its effect.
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

/**
 * Builds a `Call`, and rewrites a copy between descriptors as a write to its destination.
 * `fs.copyFile` and `cp` use such calls. Source: copy_file_range(2), splice(2), sendfile(2).
 */
function callOf(thread: number, name: string, args: readonly string[]): Call {
  if (name.startsWith("sendfile")) return { thread, name: "write", args: args.slice(0, 1) };
  if (name !== "copy_file_range" && name !== "splice") return { thread, name, args };
  const offset = /^\[(\d+)\]/.exec(args[3]!)?.[1];
  if (offset === undefined) return { thread, name: "write", args: [args[2]!] };
  return { thread, name: "pwrite64", args: [args[2]!, offset] };
}

/** Decodes a string argument, which strace prints as hex escapes. */
export function textOf(arg: string): string {
  return Buffer.from(/(\\x\w\w)+/.exec(arg)?.[0].replaceAll("\\x", "") ?? "", "hex").toString();
}

/** The path that strace prints after a descriptor; undefined if the file has been removed. */
export function pathOf(arg: string): string | undefined {
  return /^\w*<(\\x\w\w)+>(?!\(deleted\))/.test(arg) ? textOf(arg) : undefined;
}

/**
 * Tracks the traced processes and their threads. There may be several processes, because an engine
 * may run its store in a child.
 */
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

  /**
   * Once any thread has stopped, stops the other processes too.
   * @returns whether all threads have stopped
   */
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
