import { advise } from "./advise.ts";
import { type CommandLine, parseCommandLine } from "./command-line/command-line.ts";
import type { Verb } from "./command-line/flags.ts";
import { checkPaths } from "./command-line/output-paths.ts";
import { compare } from "./compare.ts";
import { engines } from "./engines.ts";
import { page } from "./page.ts";
import { pauses } from "./pauses.ts";
import { readme } from "./readme.ts";
import { replay } from "./replay.ts";

const COMMANDS: Readonly<Record<Verb, (line: CommandLine) => Promise<number>>> = {
  compare,
  advise,
  replay,
  engines,
  pauses,
  page,
  readme,
};

/** Runs what the command line asks for; returns the exit code. @throws BenchError */
export async function runCommand(args: readonly string[]): Promise<number> {
  const line = parseCommandLine(args);
  if (line === undefined) return 0;
  checkPaths(line.flags);
  return COMMANDS[line.verb](line);
}
