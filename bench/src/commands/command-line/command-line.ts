import { withManualPaths } from "@kvorum/base/node";
import { CommanderError } from "commander";
import { BenchError } from "../../bench-error.ts";
import {
  entryFor,
  FLAGS,
  type Flag,
  type Flags,
  type Mode,
  VARIANTS,
  VERBS,
  type Verb,
} from "./flags.ts";
import { createProgram } from "./program.ts";
import { programName } from "./program-name.ts";
import { warn } from "./warn.ts";

export interface CommandLine {
  readonly verb: Verb;
  /** With the command's defaults. */
  readonly flags: Flags;
  /** Only those that were typed. */
  readonly given: Flags;
  /** As it may be typed again. */
  readonly text: string;
}

const TABLE: Readonly<Record<string, Flag>> = FLAGS;

const REPLACEMENT =
  ". For the load of Kubernetes use replay, for a large cluster replay --size 20GB, and for many " +
  "keys of one size compare --keys 1000000";

/**
 * Refuses a flag that would have no effect, and warns of one that is repeated.
 * @returns undefined if it has printed the help or the version
 * @throws BenchError "USAGE"
 */
export function parseCommandLine(args: readonly string[]): CommandLine | undefined {
  const program = createProgram((text) => console.log(withManualPaths(text.replace(/\n$/, ""))));
  const isBare = args.length === 0 || /^-(?!h$|-help$|-version$)/.test(args[0]!);
  const words = isBare ? ["compare", ...args] : args;
  const verb = VERBS.find((known) => known === words[0])!;
  // With --help, commander would print the general help for a command that is gone.
  if (verb === undefined && !words[0]!.startsWith("-")) {
    const instead = ["large", "kubernetes"].includes(words[0]!) ? REPLACEMENT : "";
    const shown = program.createHelp().visibleCommands(program);
    const names = shown.map((one) => one.name()).join(", ");
    throw usage(`${words[0]} is no command; there are: ${names}${instead}`);
  }
  refuseRunningServer(verb, words);
  const given: Record<string, string | string[] | true> = {};
  const command = program.commands.find((one) => one.name() === verb);
  for (const name of Object.keys(TABLE)) {
    command?.on(`option:${name}`, (value?: string) => {
      given[name] = value === undefined ? true : withValue(name, value, given[name]);
    });
  }
  try {
    program.parse(words, { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return undefined;
    throw usage(error.message.replace(/^error: /, ""));
  }
  checkModes(verb, given);
  const variant = VARIANTS.find((name) => name in given);
  const defaults = Object.entries(TABLE).flatMap(([name, { defaults = {}, multiple }]) => {
    const value = entryFor(defaults, verb, variant)?.toString();
    return value === undefined ? [] : [[name, multiple ? [value] : value]];
  });
  const text = [programName(), ...args.map(shownWord)].join(" ");
  return { verb, flags: { ...Object.fromEntries(defaults), ...given }, given, text };
}

/** A word of the command line as a report has it: quoted for a shell, and without a password. */
function shownWord(word: string, i: number, all: readonly string[]): string {
  const isUser = all[i - 1] === "--user" || word.startsWith("--user=");
  const shown = isUser ? word.replace(/:.*/s, "") : word;
  return /^[\w@%+=:,./-]+$/.test(shown) ? shown : JSON.stringify(shown);
}

/** A flag that takes one value keeps the last. Scripts may rely on that, so it is no error. */
function withValue(name: string, value: string, before: unknown): string | string[] {
  if (value.startsWith("--")) throw usage(`--${name} needs a value, but a flag follows it`);
  if (TABLE[name]!.multiple) return Array.isArray(before) ? [...before, value] : [value];
  // The value is not quoted, since it may hold a secret.
  if (before !== undefined && before !== value) {
    warn(`--${name} is given more than once: only the last counts`);
  }
  return value;
}

/** A replay would overwrite that server's keys, and compact its past revisions. */
function refuseRunningServer(verb: Verb, words: readonly string[]): void {
  const has = (flag: string) => words.some((word) => word.split("=")[0] === flag);
  if (!has("--endpoint") || !(verb === "replay" || verb === "advise" || has("--snapshot"))) return;
  throw usage(
    "--endpoint is refused: advise, replay and --snapshot never go to a running server, whose " +
      "data they would overwrite. They start servers of their own; --etcd PATH names etcd's program",
  );
}

function checkModes(verb: Verb, typed: Readonly<Record<string, unknown>>): void {
  const holds = ({ verb: only = verb, given, missing }: Mode): boolean =>
    only === verb && (given === undefined || given in typed) && !(missing && missing in typed);
  for (const name of Object.keys(typed)) {
    const mode = TABLE[name]!.ignored?.find(holds);
    if (mode !== undefined) throw usage(`--${name} means nothing ${mode.where}`);
  }
  if (["advise", "engines"].includes(verb) && /\s--/.test(String(typed.engines))) {
    throw usage(`--engines takes no server flags in ${verb}; compare does`);
  }
}

function usage(fault: string): BenchError {
  const see = `${programName()} --help tells all commands, and COMMAND --help its flags`;
  return new BenchError("USAGE", `${fault}\n${see}`);
}
