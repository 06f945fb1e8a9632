import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { nodeClock } from "@kvorum/base/node";
import { hasRunningThread } from "../usage/process-usage.ts";

/** Kills the group in `$0` if its input ends without a line, which means that the bench has died. */
const WATCHDOG = 'read -r line || kill -s KILL -- "-$0"';

/** A thread that waits this long for the disk has hung, and the next turn will show that. */
const SUSPEND_WITHIN_MS = 60_000;

const children = new Set<ChildProcess>();
// The watchdogs would come too late here: the data directories are removed next.
process.once("exit", () => {
  for (const child of children) signalGroup(child, "SIGKILL");
});

/**
 * Starts a program in a process group of its own, so that Ctrl-C reaches only the bench. It does
 * not outlive the bench, even if it is suspended and the bench gets SIGKILL.
 */
export function spawnGroup(
  command: string,
  args: readonly string[],
  options: Pick<SpawnOptions, "env" | "cwd"> = {},
): ChildProcess {
  const child = spawn(command, args, {
    ...options,
    stdio: ["ignore", "ignore", "pipe"],
    detached: true,
  });
  if (child.pid === undefined) return child;
  children.add(child);
  const watchdog = spawn("/bin/sh", ["-c", WATCHDOG, String(child.pid)], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  // The line can't be written if the watchdog was killed, and then it needs none.
  watchdog.stdin.on("error", () => undefined);
  child.once("close", () => {
    children.delete(child);
    watchdog.stdin.end("\n");
  });
  return child;
}

/** Signals a child of `spawnGroup`, and the processes that it has started, unless they have ended. */
export function signalGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (!children.has(child)) return;
  try {
    process.kill(-child.pid!, signal);
  } catch (error) {
    // macOS reports EPERM for a group of zombies.
    if (!["ESRCH", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

/** Sends SIGSTOP. On Linux it also waits for threads that are in a system call such as fsync. */
export async function suspendGroup(child: ChildProcess): Promise<void> {
  signalGroup(child, "SIGSTOP");
  const untilMs = nodeClock.nowMs() + SUSPEND_WITHIN_MS;
  while (children.has(child) && hasRunningThread(child.pid!) && nodeClock.nowMs() < untilMs) {
    await new Promise<void>((resolve) => nodeClock.after(1, resolve));
  }
}
