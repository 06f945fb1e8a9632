import { withManualPaths } from "@kvorum/base/node";
import { ClientError } from "@kvorum/client";
import { Command, CommanderError, Option } from "commander";
import { complete } from "./complete.ts";
import { CtlError, ExitCode, failure } from "./ctl-error.ts";
import { ignoredVariables, readEnvironment, refuseContradictions } from "./environment.ts";
import { type Flags, type FlagValue, parseFlag } from "./flags.ts";
import { flagHelp, usageHelp } from "./help.ts";
import type { Io } from "./io.ts";
import { logLine } from "./log-line.ts";
import { refuseSurplus } from "./refuse-surplus.ts";
import { type Scanned, scanArguments } from "./scan-arguments.ts";
import { type Entry, isGroup, type Verb } from "./verb.ts";
import { warn } from "./warn.ts";

/** A command-line tool: its commands, and how their context is built. */
export interface Tool<Context> {
  readonly name: string;
  readonly summary: string;
  readonly entries: readonly Entry<Context>[];
  readonly globals: Flags;
  /** Prefixes of environment variables that stand for global flags. */
  readonly environmentPrefixes: readonly string[];
  /** Opens what a verb needs; `globals` holds a value for each global flag. */
  createContext(io: Io, globals: GlobalValues): Context;
  closeContext(context: Context): void;
}

export interface GlobalValues {
  readonly values: ReadonlyMap<string, FlagValue>;
  /** Whether the flag stands on the command line or in the environment. */
  isSet(name: string): boolean;
  isOnCommandLine(name: string): boolean;
}

/** Runs the command that `words` (without the program's name) asks for; resolves to the exit code. */
export async function runTool<Context>(
  tool: Tool<Context>,
  words: readonly string[],
  io: Io,
): Promise<number> {
  if (words[0] === "__complete") {
    const { candidates, takesFiles } = complete(tool, words.slice(1));
    io.stdout.write([...candidates, takesFiles ? ":0" : ":4", ""].join("\n"));
    return ExitCode.ok;
  }
  let usage: string | undefined;
  let called: Command | undefined;
  try {
    const scanned = scanArguments(tool, words.join() === "--version" ? ["version"] : words);
    const root = buildProgram(tool, io, scanned);
    called = findCommand(root, scanned.path.slice(1));
    usage = usageHelp(called, called.createHelp());
    await root.parseAsync([...scanned.path.slice(1), ...scanned.flags, "--", ...scanned.args], {
      from: "user",
    });
    return ExitCode.ok;
  } catch (error) {
    return report(error, io, { usage, called });
  }
}

interface Called {
  readonly usage: string | undefined;
  readonly called: Command | undefined;
}

function report(error: unknown, io: Io, context: Called): number {
  const { usage = "", called } = context;
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return ExitCode.ok;
    const unknown = /^error: unknown option '([^']*)'/.exec(error.message);
    const text = unknown ? unknownFlag(unknown[1]!.replace(/=.*/s, ""), called) : error.message;
    io.stderr.write(`Error: ${text.replace(/^error: /, "")}\n${usage}`);
    return ExitCode.error;
  }
  // What a request failed with, unless its verb has more to say of it.
  if (error instanceof ClientError) return report(failure("error", error), io, context);
  if (!(error instanceof CtlError)) throw error;
  warnOfReason(error, io);
  if (error.message !== "") io.stderr.write(`Error: ${withManualPaths(error.message)}\n`);
  if (error.help !== undefined) io.stderr.write(error.help);
  else if (error.message.startsWith("invalid argument ")) io.stderr.write(usage);
  return error.exitCode;
}

/** Suggests the intended flag if only the case or an underscore is wrong. */
function unknownFlag(flag: string, called: Command | undefined): string {
  const plain = flag.toLowerCase().replaceAll("_", "-");
  const isKnown = called?.options.some(({ long }) => long === plain);
  return `unknown flag: ${flag}${isKnown ? `; write ${plain}` : ""}`;
}

/** An expired deadline doesn't say what went wrong; the last attempt's error does. */
function warnOfReason({ cause }: CtlError, io: Io): void {
  if (!(cause instanceof ClientError) || cause.code !== "DEADLINE_EXCEEDED") return;
  const { cause: last } = cause;
  if (!(last instanceof ClientError)) return;
  if (io.stderr.isTerminal) io.stderr.write(`The last attempt failed: ${last.message}\n`);
  else logLine(io, "warn", "retrying of unary invoker failed", { error: last.message });
}

function buildProgram<Context>(tool: Tool<Context>, io: Io, scanned: Scanned<Context>): Command {
  const root = plainCommand(tool.name, io).description(tool.summary);
  addFlags(root, tool.globals, true);
  for (const entry of tool.entries) {
    if (!isGroup(entry)) {
      root.addCommand(buildVerb(tool, entry, io, scanned));
      continue;
    }
    const group = plainCommand(entry.name, io).summary(entry.summary).description(entry.summary);
    addFlags(group, tool.globals, true);
    for (const verb of entry.verbs) group.addCommand(buildVerb(tool, verb, io, scanned));
    root.addCommand(group);
    showHelpWithoutVerb(group, io);
  }
  showHelpWithoutVerb(root, io);
  return root;
}

function findCommand(root: Command, path: readonly string[]): Command {
  return path.reduce((found, name) => {
    return found.commands.find((command) => command.name() === name) ?? found;
  }, root);
}

function showHelpWithoutVerb(command: Command, io: Io): void {
  command.action(() => io.stdout.write(command.helpInformation()));
}

function plainCommand(name: string, io: Io): Command {
  return (
    new Command(name)
      .helpCommand(false)
      .helpOption(false)
      .option("--help <bool>")
      .exitOverride()
      // Every command has the global flags itself, so none may take another one's.
      .enablePositionalOptions()
      .configureOutput({
        writeOut: (text) => io.stdout.write(text),
        writeErr: () => undefined,
        outputError: () => undefined,
      })
      .configureHelp({
        formatHelp: (command, helper) => flagHelp(command, helper),
      })
  );
}

function buildVerb<Context>(
  tool: Tool<Context>,
  verb: Verb<Context>,
  io: Io,
  scanned: Scanned<Context>,
): Command {
  const command = plainCommand(verb.name, io)
    .summary(verb.summary)
    .description(verb.description ?? verb.summary)
    .usage(verb.usage)
    .argument("[args...]");
  if (verb.aliases !== undefined) command.aliases([...verb.aliases]);
  addFlags(command, verb.flags, false);
  addFlags(command, tool.globals, true);
  return command.action(async (args: string[]) => {
    if (command.getOptionValue("help") !== undefined) {
      io.stdout.write(command.helpInformation());
      return;
    }
    refuseSurplus(verb, args);
    const globals = globalValues(tool, command, io);
    const context = tool.createContext(io, globals);
    try {
      const flags = Object.fromEntries(readFlags(command, verb.flags));
      const isSet = (name: string) => optionValue(command, name) !== undefined;
      await verb.run(context, { args, flags, isSet, separator: scanned.separator });
    } finally {
      tool.closeContext(context);
    }
  });
}

function addFlags(command: Command, flags: Flags, isHidden: boolean): void {
  for (const [name, flag] of Object.entries(flags)) {
    const short = flag.shorthand === undefined ? "" : `-${flag.shorthand}, `;
    const option = new Option(`${short}--${name} <${flag.type}>`, flag.usage);
    // For commander "--no-password" would mean that "--password" is off.
    option.negate = false;
    option.argParser((text: string, previous: FlagValue | undefined) => {
      const value = parseFlag(name, flag, text);
      return Array.isArray(value) && Array.isArray(previous) ? [...previous, ...value] : value;
    });
    command.addOption(isHidden || flag.isHidden ? option.hideHelp() : option);
  }
}

function readFlags(command: Command, flags: Flags): Map<string, FlagValue> {
  const values = new Map<string, FlagValue>();
  for (const [name, flag] of Object.entries(flags)) {
    values.set(name, optionValue(command, name) ?? flag.initial);
  }
  return values;
}

function optionValue(command: Command, name: string): FlagValue | undefined {
  return command.getOptionValue(camelCase(name)) as FlagValue | undefined;
}

/** The name under which commander keeps an option's value. */
function camelCase(name: string): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

function globalValues<Context>(tool: Tool<Context>, command: Command, io: Io): GlobalValues {
  const names = Object.keys(tool.globals);
  const given = new Set(names.filter((name) => optionValue(command, name) !== undefined));
  const variables = { prefixes: tool.environmentPrefixes, flags: tool.globals, given };
  refuseContradictions(io.env, variables);
  const fromEnvironment = readEnvironment(io.env, variables);
  const values = new Map([...readFlags(command, tool.globals), ...fromEnvironment]);
  for (const text of ignoredVariables(io.env, variables)) warn(io, text);
  return {
    values,
    isSet: (name) => given.has(name) || fromEnvironment.has(name),
    isOnCommandLine: (name) => given.has(name),
  };
}
