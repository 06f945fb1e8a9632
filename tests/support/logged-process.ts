import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory, startProcess, type TestProcess } from "@kvorum/base/testing";

/**
 * Starts a server whose stderr is a file, so `log` has every line that was written before a response
 * or the exit. Through a pipe a line may come later than these, and a member drops its lines while
 * the test's process is too busy to read them.
 */
export function startLogged(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): TestProcess {
  const file = join(scratchDirectory("log"), "stderr");
  writeFileSync(file, "");
  const started = startProcess("/bin/sh", ["-c", 'exec "$@" 2>>"$0"', file, command, ...args], env);
  let read = { size: 0, text: "" };
  const log = () => {
    const size = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    if (size > read.size) read = { size, text: readFileSync(file, "utf8") };
    return read.text;
  };
  return { ...started, log };
}
