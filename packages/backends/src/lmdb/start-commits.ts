import { CommitThread } from "../common/commit-thread.js";
import type { OpenOptions } from "../port.js";
import { ExitGate } from "./exit-gate.js";
import type { Commits, CommitThreadData } from "./messages.js";

/** Starts the thread that writes to `file`. @throws Error as `startThread` does */
export function startCommits(
  data: Omit<CommitThreadData, "gate">,
  warn?: OpenOptions["warn"],
): Commits {
  const gate = new ExitGate();
  try {
    return new CommitThread({
      // The built file from both the sources and the build: a worker can't run TypeScript.
      script: new URL("../../dist/lmdb/commit-worker.js", import.meta.url),
      workerData: { ...data, gate: gate.cells } satisfies CommitThreadData,
      file: data.file,
      warn,
      onExit: () => gate.release(),
    });
  } catch (error) {
    gate.release();
    throw error;
  }
}
