import { existsSync } from "node:fs";
import {
  BackendError,
  type DirectoryLock,
  type Engine,
  isEngineName,
  loadEngine,
  lockDirectory,
} from "@kvorum/backends";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { StoppedStoreLocation } from "@kvorum/server/offline";
import { CtlError } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import { consoleWarning } from "./console-line.ts";
import type { UtlContext } from "./context.ts";

/** Between two tries to take the lock. Source: bbolt's flockRetryTimeout. */
const LOCK_RETRY_MS = 50;

/** The place that a verb's flags name. @throws CtlError without --data-dir */
export function stoppedMember(
  { io, flags }: UtlContext,
  given: { readonly "data-dir": string; readonly backend: string },
): StoppedStoreLocation {
  const { "data-dir": dataDir, backend } = given;
  if (dataDir === "") throw new CtlError("error", 'required flag(s) "data-dir" not set');
  return {
    fs: nodeFileSystem,
    dataDir,
    loadEngine: (name) => (backend === "" ? engineNamed(name) : loadEngine(backend)),
    lock: (directory) => lockWithin(directory, flags.timeout),
    warn: (message) => consoleWarning(io, message),
  };
}

export const backendFlag = flag.string(
  "Storage engine of the data when it is not built in: a module or path",
);

/**
 * A third-party engine's name may also be the name of its package. It is never taken for a file:
 * whoever can write to the data directory would then choose the code that root runs.
 */
async function engineNamed(name: string): Promise<Engine> {
  try {
    const isPackage = /^(@\w[\w.-]*\/)?\w[\w.-]*$/.test(name) && !existsSync(name);
    if (!isEngineName(name) && !isPackage) throw new Error("it names no package");
    return await loadEngine(name);
  } catch (cause) {
    if (isEngineName(name)) throw cause;
    const text = `its engine "${name}" is not built in: give --backend its path or package`;
    throw new CtlError("error", text, { cause });
  }
}

/** Takes the lock, for which it waits as long as `timeoutMs`; 0: for ever. */
export async function lockWithin(
  directory: string,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<DirectoryLock> {
  const startMs = nodeClock.nowMs();
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await lockDirectory(directory);
    } catch (error) {
      const isTaken = error instanceof BackendError && error.code === "LOCKED";
      const isLate = timeoutMs > 0 && nodeClock.nowMs() - startMs >= timeoutMs;
      if (!isTaken || isLate) throw error;
    }
    await new Promise<void>((resolve) => nodeClock.after(LOCK_RETRY_MS, resolve));
  }
}
