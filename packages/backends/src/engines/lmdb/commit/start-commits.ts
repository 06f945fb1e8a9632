import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { basename, dirname, join } from "node:path";
import { messageOf } from "@kvorum/base";
import { isOutOfThreads, nodeClock } from "@kvorum/base/node";
import { lastingDirectory } from "../../../port/check-directory.ts";
import type { OpenOptions } from "../../../port/port.ts";
import { CommitThread } from "../../../shared/commit/commit-thread.ts";
import { EngineThread } from "../../../shared/thread/engine-thread.ts";
import {
  THREAD_DESCRIPTORS,
  THREAD_LOAD_RETRIES,
  THREAD_START_PAUSE_MS,
  THREAD_START_PAUSE_MS_MAX,
  THREAD_START_WAIT_MS,
} from "../limits.ts";
import { ExitGate } from "./exit-gate.ts";
import type { Commits, CommitThreadData } from "./messages.ts";

/** Starts the thread that writes to `file`. @throws Error as `startThread` does */
export function startCommits(
  data: Omit<CommitThreadData, "gate">,
  warn?: OpenOptions["warn"],
): Commits {
  const gate = new ExitGate();
  try {
    const thread = new EngineThread({
      script: new URL("./commit-worker.ts", import.meta.url),
      workerData: { ...data, gate: gate.cells } satisfies CommitThreadData,
      file: data.file,
      warn,
    });
    thread.listen({ onExit: () => gate.release() });
    return new CommitThread(thread);
  } catch (error) {
    gate.release();
    throw error;
  }
}

/**
 * Resolves once the thread has opened the store. Waits out a shortage of threads or descriptors:
 * it may last only a moment, while a commit that fails ends the member.
 */
export async function awaitCommits(...start: Parameters<typeof startCommits>): Promise<Commits> {
  const [{ file }, warn] = start;
  const deadlineMs = nodeClock.nowMs() + THREAD_START_WAIT_MS;
  for (let tries = 1; ; tries++) {
    let commits: Commits | undefined;
    try {
      // A volume may be mounted while the thread starts, and opening a store writes its lock file.
      using directory = lastingDirectory(dirname(file));
      commits = startCommits(...start);
      await commits.ask({ kind: "open", path: join(directory.path, basename(file)) });
      return commits;
    } catch (error) {
      const mayPass = isShortage(error, tries);
      await commits?.close();
      if (!mayPass || nodeClock.nowMs() >= deadlineMs) throw error;
      if (tries === 1) warn?.(`commits wait: ${messageOf(error)}`);
      const pauseMs = Math.min(tries * THREAD_START_PAUSE_MS, THREAD_START_PAUSE_MS_MAX);
      await new Promise<void>((resolve) => nodeClock.after(pauseMs, resolve));
    }
  }
}

/**
 * When descriptors run out, module loaders report only that a module was not found. So that error
 * counts while descriptors are short, and for the first tries, since the shortage may just have
 * ended.
 */
function isShortage(error: unknown, tries: number): boolean {
  const message = messageOf(error);
  if (isOutOfThreads(error) || NO_DESCRIPTOR.test(message)) return true;
  return NOT_LOADED.test(message) && (tries <= THREAD_LOAD_RETRIES || lacksDescriptors());
}

function lacksDescriptors(): boolean {
  const opened: number[] = [];
  try {
    while (opened.length < THREAD_DESCRIPTORS) opened.push(openSync(devNull, "r"));
    return false;
  } catch (error) {
    return NO_DESCRIPTOR.test(messageOf(error));
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

/** The words of Node's loaders, and of the libraries that look for their binaries. */
const NOT_LOADED = /Cannot find|No native build|can't load/i;

/** Matches the message, since only the text of a system error arrives from the thread. */
const NO_DESCRIPTOR = /E[MN]FILE|too many open files/i;
