import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { scratchDirectory } from "./scratch.ts";

const LOG_CHARACTERS_MAX = 400_000;

const running = new Set<ChildProcess>();

export interface TestProcess {
  readonly child: ChildProcess;
  /** Resolves to the exit code: null if a signal ended it, and 1 if it could not be started. */
  readonly exited: Promise<number | null>;
  /** The end of what it has written to stderr. */
  readonly log: () => string;
  /** Sends the signal, SIGTERM by default, and waits for the exit. It may have ended already. */
  readonly stop: (signal?: NodeJS.Signals) => Promise<void>;
}

/**
 * Starts a server, such as a member or etcd. It is killed if it outlasts the test file. Its stderr is
 * a file, so the log has every line that was written before a response or the exit. Through a pipe a
 * line may come later than these, and a member drops lines while the test is too busy to read them.
 */
export function startProcess(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): TestProcess {
  const file = join(scratchDirectory("log"), "stderr");
  const writer = openSync(file, "a");
  const child = spawnProgram(command, args, { stdio: ["ignore", "ignore", writer], env });
  closeSync(writer);
  let reader: number | undefined = openSync(file, "r");
  let text = "";
  const log = () => {
    // Each read goes on where the last one has ended.
    if (reader !== undefined)
      text = (text + readFileSync(reader, "utf8")).slice(-LOG_CHARACTERS_MAX);
    return text;
  };
  const exited = once(child, "exit")
    .then(
      ([code]) => code as number | null,
      (error: unknown) => {
        text += String(error);
        return 1;
      },
    )
    .finally(() => {
      log();
      closeSync(reader!);
      reader = undefined;
    });
  const stop = async (signal: NodeJS.Signals = "SIGTERM") => {
    if (running.has(child)) {
      child.kill(signal);
      // A process that SIGSTOP has frozen would not see the signal.
      child.kill("SIGCONT");
    }
    await exited;
  };
  return { child, exited, log, stop };
}

/** Node's `spawn`, but the child is killed if it outlasts the test file. */
export const spawnProgram = ((...args: Parameters<typeof spawn>) =>
  owned(spawn(...args))) as typeof spawn;

/** The same for `execFile` with a promise: it has the output, or rejects if the program fails. */
export const runProgram = ((...args: Parameters<typeof execFile.__promisify__>) => {
  const result = promisify(execFile)(...args);
  owned(result.child);
  return result;
}) as typeof execFile.__promisify__;

function owned<Child extends ChildProcess>(child: Child): Child {
  // A child that could not be started has no id, and no exit to wait for.
  if (child.pid === undefined) return child;
  running.add(child);
  child.once("exit", () => running.delete(child));
  return child;
}

/** Kills the children that still run, and waits. The suite's setup calls this after each file. */
export async function endChildren(): Promise<void> {
  const ends = [...running].map((child) => once(child, "exit"));
  for (const child of running) child.kill("SIGKILL");
  await Promise.all(ends);
}
