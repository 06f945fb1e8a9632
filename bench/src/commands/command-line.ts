import { parseArgs } from "node:util";
import { messageOf } from "@kvorum/base";
import { BenchError } from "../bench-error.js";
import {
  entryFor,
  FLAGS,
  type Flag,
  type Flags,
  type Mode,
  VARIANTS,
  VERBS,
  type Verb,
} from "./flags.js";
import { programName } from "./program-name.js";

export interface CommandLine {
  readonly verb: Verb;
  /** With the command's defaults. */
  readonly flags: Flags;
  /** Only those that were typed. */
  readonly given: Flags;
  /** As it may be typed again. */
  readonly text: string;
  /** One line for each flag or value that is accepted and has no effect. */
  readonly warnings: readonly string[];
}

const TABLE: readonly [string, Flag][] = Object.entries(FLAGS);

/** @throws BenchError "USAGE" */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const { values, positionals, tokens } = parse(args);
  const [named = values.guard ? "guard" : "compare", ...rest] = positionals;
  const verb = VERBS.find((known) => known === named);
  if (verb === undefined) throw usage(`${named} is no command; there are: ${VERBS.join(", ")}`);
  if (rest.length > 0) throw usage(`${rest.join(" ")}: only one command can be given`);
  const typed = TABLE.filter(([name]) => name in values);
  for (const [name, { verbs }] of typed) {
    if (verbs.includes(verb)) continue;
    throw usage(`--${name} means nothing to ${verb}, only to ${verbs.join(", ")}`);
  }
  const holds = ({ verb: only = verb, given, missing }: Mode): boolean =>
    only === verb && (given === undefined || given in values) && !(missing && missing in values);
  const warnings = overridden(values, tokens);
  for (const [name, { ignored = [] }] of typed) {
    for (const { where, isTolerated } of ignored.filter(holds)) {
      if (!isTolerated) throw usage(`--${name} means nothing ${where}`);
      warnings.push(`--${name} means nothing ${where}`);
    }
  }
  const variant = VARIANTS.find((name) => name in values);
  const defaults = TABLE.flatMap(([name, { defaults = {}, multiple }]) => {
    const value = entryFor(defaults, verb, variant)?.toString();
    return value === undefined ? [] : [[name, multiple ? [value] : value]];
  });
  const shown = args.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : JSON.stringify(word)));
  const text = [programName(), ...shown].join(" ");
  return {
    verb,
    flags: { ...Object.fromEntries(defaults), ...values },
    given: values,
    text,
    warnings,
  };
}

type Parsed = ReturnType<typeof parse>;

/** A flag that takes one value keeps the last. Scripts may rely on that, so it is no error. */
function overridden(values: Parsed["values"], tokens: Parsed["tokens"]): string[] {
  return Object.entries(values).flatMap(([name, last]) => {
    if (typeof last !== "string") return [];
    const isLost = tokens.some(
      (token) => token.kind === "option" && token.name === name && token.value !== last,
    );
    // An engine's settings may hold secrets.
    const kept = name === "engines" ? "the last" : `--${name} ${last}`;
    return isLost ? [`--${name} is given more than once: only ${kept} counts`] : [];
  });
}

function usage(fault: string): BenchError {
  const see = `${programName()} --help tells all commands, and COMMAND --help its flags`;
  return new BenchError("USAGE", `${fault}\n${see}`);
}

function parse(args: readonly string[]) {
  const options = Object.fromEntries(
    TABLE.map(([name, { value, multiple = false }]) => {
      const type = value === undefined ? "boolean" : "string";
      return [name, { type, multiple, ...(name === "help" && { short: "h" }) }] as const;
    }),
  );
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true, tokens: true });
  } catch (error) {
    // Node's advice on dashes in positional arguments leads nowhere here.
    throw usage(messageOf(error).replace(/\. To specify a positional.*$/s, ""));
  }
}
