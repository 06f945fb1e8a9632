import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";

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

/** Starts a server, such as a member or etcd. It is killed if it outlasts the test file. */
export function startProcess(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): TestProcess {
  const child = owned(spawn(command, args, { stdio: ["ignore", "ignore", "pipe"], env }));
  let log = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    log = (log + text).slice(-LOG_CHARACTERS_MAX);
  });
  const { promise: exited, resolve } = Promise.withResolvers<number | null>();
  child.once("exit", resolve).once("error", (error) => {
    log += String(error);
    resolve(1);
  });
  const stop = async (signal: NodeJS.Signals = "SIGTERM") => {
    if (running.has(child)) {
      child.kill(signal);
      // A process that SIGSTOP has frozen would not see the signal.
      child.kill("SIGCONT");
    }
    await exited;
  };
  return { child, exited, log: () => log, stop };
}

/** Registers a child that a test has spawned itself, so that it doesn't outlast the test file. */
export function owned<Child extends ChildProcess>(child: Child): Child {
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
