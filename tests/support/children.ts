import type { ChildProcess } from "node:child_process";
import { once } from "node:events";

const running = new Set<ChildProcess>();

/** Notes a server that a test has started, so that it doesn't outlive a test that fails half way. */
export function owned<Child extends ChildProcess>(child: Child): Child {
  // One that could not be started has no id, and no end to wait for.
  if (child.pid === undefined) return child;
  running.add(child);
  child.once("exit", () => running.delete(child));
  return child;
}

/** Kills those that still run, and waits for their end. */
export async function endChildren(): Promise<void> {
  const ends = [...running].map((child) => once(child, "exit"));
  for (const child of running) child.kill("SIGKILL");
  await Promise.all(ends);
}
