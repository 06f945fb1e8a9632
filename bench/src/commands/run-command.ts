import { thisBuild, withManualPaths } from "@kvorum/base/node";
import { runMicro } from "../micro/run-micro.js";
import { advise } from "./advise.js";
import { type CommandLine, parseCommandLine } from "./command-line.js";
import { compare } from "./compare.js";
import { engines } from "./engines.js";
import { targetsOf } from "./flag-values.js";
import type { Verb } from "./flags.js";
import { growth } from "./growth.js";
import { runGuard } from "./guard.js";
import { helpText } from "./help.js";
import { kubernetes } from "./kubernetes.js";
import { large } from "./large.js";
import { load } from "./load.js";
import { checkPaths } from "./output-paths.js";
import { page } from "./page.js";
import { readme } from "./readme.js";
import { warn } from "./warn.js";

const COMMANDS: Readonly<Record<Verb, (line: CommandLine) => Promise<number>>> = {
  compare,
  advise,
  engines,
  growth,
  large,
  kubernetes,
  load,
  page,
  readme,
  micro: async ({ flags }) =>
    runMicro({ engines: await targetsOf({ ...flags, "no-etcd": true }), stages: flags.stages }),
  guard: runGuard,
};

/** Runs what the command line asks for; returns the exit code. @throws BenchError */
export async function runCommand(args: readonly string[]): Promise<number> {
  if (args.join() === "--version") {
    const { version, commit } = thisBuild();
    console.log(`kvorum-bench version: ${version}\nGit SHA: ${commit}`);
    return 0;
  }
  const line = parseCommandLine(args);
  for (const warning of line.warnings) warn(warning);
  if (line.flags.help) {
    const isNamed = args.includes(line.verb);
    console.log(withManualPaths(helpText(isNamed ? line.verb : undefined)));
    return 0;
  }
  checkPaths(line.flags);
  return COMMANDS[line.verb](line);
}
