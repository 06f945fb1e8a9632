import { advise } from "./advise.js";
import { type CommandLine, parseCommandLine } from "./command-line/command-line.js";
import type { Verb } from "./command-line/flags.js";
import { checkPaths } from "./command-line/output-paths.js";
import { compare } from "./compare.js";
import { engines } from "./engines.js";
import { kubernetes } from "./kubernetes.js";
import { large } from "./large.js";
import { page } from "./page.js";
import { readme } from "./readme.js";
import { replay } from "./replay.js";

const COMMANDS: Readonly<Record<Verb, (line: CommandLine) => Promise<number>>> = {
  compare,
  advise,
  replay,
  engines,
  large,
  kubernetes,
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
