import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { pause } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";

/** Between two looks at the processes that were told to end. */
const POLL_MS = 50;

/**
 * A command and all that it has started. They have no process group of their own, since Node would
 * also take their terminal away, and with it Ctrl-C and the prompts of sudo and ssh.
 */
export interface CommandProcesses {
  /** Undefined if the command itself is not running. */
  readonly pid: number | undefined;
  /** A "NAME=value" that only they inherit. It finds those whose parent has exited. */
  readonly variable: string;
}

/**
 * Sends SIGTERM to the processes, and SIGKILL to those that are left after `graceMs`.
 * @returns the ids of those that this user may not signal
 */
export async function endProcesses(
  { pid, variable }: CommandProcesses,
  graceMs: number,
): Promise<number[]> {
  const killMs = nodeClock.nowMs() + graceMs;
  let left = findProcesses(pid === undefined ? [] : [pid], variable);
  for (const id of left) send(id, "SIGTERM");
  while (left.length > 0 && nodeClock.nowMs() < killMs) {
    await pause(nodeClock, Math.min(POLL_MS, killMs - nodeClock.nowMs()));
    left = findProcesses(left, variable);
  }
  const killed = new Set<number>();
  const refused: number[] = [];
  // A process may start another one just before it is killed. One that can't be killed may do so
  // for ever.
  while (left.length > 0 && refused.length === 0) {
    for (const id of left) {
      killed.add(id);
      if (!send(id, "SIGKILL")) refused.push(id);
    }
    left = findProcesses(left, variable).filter((id) => !killed.has(id));
  }
  return refused;
}

/** @returns false if this user may not signal the process */
function send(pid: number, signal: NodeJS.Signals): boolean {
  try {
    process.kill(pid, signal);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH";
  }
}

/** The running processes that are `known` or have the variable, and their descendants. */
function findProcesses(known: readonly number[], variable: string): number[] {
  const listed = process.platform === "linux" ? listByProc(variable) : listByPs(variable);
  const running = listed.filter(({ state }) => !state.startsWith("Z"));
  const roots = running.filter(({ pid, hasVariable }) => hasVariable || known.includes(pid));
  const found = new Set(roots.map(({ pid }) => pid));
  // The loop also visits what it adds.
  for (const parent of found) {
    for (const { pid, parentPid } of running) if (parentPid === parent) found.add(pid);
  }
  return [...found];
}

interface Listed {
  readonly pid: number;
  readonly parentPid: number;
  /** Begins with "Z" for a process that has exited. */
  readonly state: string;
  readonly hasVariable: boolean;
}

/** A container often has no ps. */
function listByProc(variable: string): Listed[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      // The line is "pid (name) state parent …", and the name may hold anything.
      const [, state = "Z", parent] = /^.*\) (\S) (\d+)/s.exec(readProc(`${pid}/stat`)) ?? [];
      const hasVariable = readProc(`${pid}/environ`).split("\0").includes(variable);
      return { pid: Number(pid), parentPid: Number(parent), state, hasVariable };
    });
}

/** Empty if the process has exited meanwhile, or belongs to another user. */
function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "utf8");
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ESRCH", "EACCES", "EPERM"].includes(code)) return "";
    throw error;
  }
}

/** With -E, the ps of macOS prints the environment behind the command. */
function listByPs(variable: string): Listed[] {
  const args = ["-AEww", "-o", "pid=", "-o", "ppid=", "-o", "state=", "-o", "command="];
  const table = execFileSync("/bin/ps", args, { encoding: "utf8", maxBuffer: Infinity });
  return [...table.matchAll(/^ *(\d+) +(\d+) +(\S+)(.*)$/gm)].map(
    ([, pid, parent, state, rest]) => ({
      pid: Number(pid),
      parentPid: Number(parent),
      state: state!,
      hasVariable: `${rest} `.includes(` ${variable} `),
    }),
  );
}
