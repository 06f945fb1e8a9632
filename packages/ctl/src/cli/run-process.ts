import { hasLostBytes } from "@kvorum/base";
import { ignoreDebugSignal, nodeClock, reportCrashesWithSourceLines } from "@kvorum/base/node";
import { ExitCode } from "./ctl-error.ts";
import { type ProcessOptions, processIo } from "./process-io.ts";
import { runTool, type Tool } from "./program.ts";

interface RunOptions extends ProcessOptions {
  /** Tells how to give the tool bytes that are not UTF-8, if it takes any. */
  readonly otherBytes?: string;
}

/** Runs the tool as this process, with its arguments. */
export async function runProcess<Context>(tool: Tool<Context>, options: RunOptions): Promise<void> {
  const { otherBytes = "" } = options;
  ignoreDebugSignal();
  reportCrashesWithSourceLines();
  const io = processIo(options);
  const words = process.argv.slice(2);
  const replaced = withoutLogin(words).findIndex(hasLostBytes);
  if (replaced < 0) {
    process.exitCode = await runTool(tool, words, io);
  } else {
    io.stderr.write(
      `Error: argument ${replaced + 1} is not UTF-8: write it in UTF-8${otherBytes}\n`,
    );
    process.exitCode = ExitCode.badArguments;
  }
  // Standard input may still be open; nothing more is read from it.
  io.leaveInput();
}

/** A login stores nothing, and the same bytes are replaced in the same way each time. */
function withoutLogin(words: readonly string[]): string[] {
  const isLogin = (word: string, before = "") =>
    /^--?(user|password)=/.test(word) || /^--?(user|password)$/.test(before);
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  return words.map((word, at) => (at < end && isLogin(word, words[at - 1]) ? "" : word));
}

/**
 * Ends the process as soon as its output is written, unless it ends by itself. Node can't cancel
 * the lookup of a name, and would wait for a name server that never responds.
 */
export function exitWhenWritten(): void {
  nodeClock.every(EXIT_POLL_MS, () => {
    if (process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
  });
}

const EXIT_POLL_MS = 200;
