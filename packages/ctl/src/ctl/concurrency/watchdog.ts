import { spawn } from "node:child_process";
import { once } from "node:events";
import { failure } from "../../cli/ctl-error.js";

export interface Watchdog {
  /** Sets the last argument of the watchdog's command. */
  tell(pid: number): void;
  dismiss(): void;
}

/** The second `read` returns when this process has exited, which closes the pipe. */
const SCRIPT = 'read pid; read nothing; exec "$@" $pid';

/**
 * Starts a shell that runs `command`, without an environment, if this process ends in any way
 * before it has dismissed the shell.
 * @throws CtlError if the shell can't be started
 */
export async function startWatchdog(command: readonly string[]): Promise<Watchdog> {
  // In a session of its own, it outlives Ctrl-C, a hang-up and a signal to the process group.
  const shell = spawn("/bin/sh", ["-c", SCRIPT, "sh", ...command], {
    detached: true,
    env: {},
    stdio: ["pipe", "ignore", "ignore"],
  });
  await once(shell, "spawn").catch((cause: unknown) => {
    throw failure("error", cause, "cannot start the watchdog of the command");
  });
  // If somebody has killed the shell, this process still guards the command itself.
  shell.stdin.on("error", () => {});
  return {
    tell: (pid) => void shell.stdin.write(`${pid}\n`),
    dismiss: () => void shell.kill("SIGKILL"),
  };
}
