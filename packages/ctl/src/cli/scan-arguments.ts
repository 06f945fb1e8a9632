import { editsBetween, withPlainDashes } from "@kvorum/base";
import { badArguments, CtlError } from "./ctl-error.ts";
import type { Flag, Flags, FlagValue } from "./flags.ts";
import { readable, splitsPastedQuotation } from "./input-line.ts";
import { type Entry, isGroup, type Verb } from "./verb.ts";

/** A parsed command line. */
export interface Scanned<Context> {
  /** Names from the tool's own down to the verb's, in full. */
  readonly path: readonly string[];
  /** Undefined when only a group, or nothing, was named. */
  readonly verb: Verb<Context> | undefined;
  /** Every flag as `--name=value`; one that is not known as it stands. */
  readonly flags: readonly string[];
  readonly args: readonly string[];
  /** How many of `args` stand before a "--". */
  readonly separator: number | undefined;
}

interface Tool<Context> {
  readonly name: string;
  /** Without any, every word is an argument. */
  readonly entries?: readonly Entry<Context>[];
  readonly globals: Flags;
}

const HELP: Flag<boolean> = { type: "bool", initial: false, usage: "", shorthand: "h" };

/**
 * Normalizes a Go-style command line to the one form that the parser accepts: `-flag`, `--flag v`
 * and `-wjson` become `--flag=v`, and flags come before arguments. As in cobra, a command name may
 * be shortened to any unique prefix.
 * @throws CtlError with cobra's texts
 */
export function scanArguments<Context>(
  tool: Tool<Context>,
  words: readonly string[],
): Scanned<Context> {
  const path = [tool.name];
  const flags: string[] = [];
  const args: string[] = [];
  let entries: readonly Entry<Context>[] | undefined = tool.entries;
  let verb: Verb<Context> | undefined;
  let separator: number | undefined;
  for (let i = 0; i < words.length; i++) {
    const word = words[i]!;
    const pasted = pastedFlag({ ...tool.globals, ...verb?.flags }, word);
    if (pasted !== undefined && separator === undefined) {
      // A last key or value such as “—user” passes, since that flag would lack its value. The end of
      // a range never does.
      const isData =
        pasted.needsValue && i === words.length - 1 && args.length < (verb?.dataArgs ?? 0);
      if (!isData) throw new CtlError("error", pasted.text);
    }
    if (word === "--" && separator === undefined) {
      separator = args.length;
    } else if (separator === undefined && word.startsWith("-") && word !== "-") {
      const known = { ...flagsBelow(entries), ...tool.globals, ...verb?.flags, help: HELP };
      const taken = takeFlag(known, word, words[i + 1]);
      flags.push(...taken.flags);
      if (taken.usesNext) i++;
    } else if (entries !== undefined && separator === undefined && word === "help") {
      flags.push("--help=true");
    } else if (entries !== undefined && separator === undefined) {
      const entry: Entry<Context> = findEntry(entries, word, path);
      path.push(entry.name);
      entries = isGroup(entry) ? entry.verbs : undefined;
      if (!isGroup(entry)) verb = entry;
    } else {
      const isRangeEnd = separator === undefined && args.length === verb?.dataArgs;
      // The value of a global switch, as in `--insecure-transport false`, is hardly meant as data.
      const switches = { ...tool.globals, ...(isRangeEnd && verb!.flags) };
      if (separator === undefined) refuseSwitchValue(switches, words.slice(i - 1, i + 1));
      args.push(word);
    }
  }
  if (verb?.dataArgs !== undefined) refuseSplitQuotation(args.slice(0, separator));
  // Behind "--" the parser would take them for a verb, and run it.
  const asksHelp = flags.some((flag) => flag.startsWith("--help="));
  if (asksHelp && verb === undefined && entries !== undefined) args.length = 0;
  return { path, verb, flags, args, separator };
}

/** As in Go a switch takes no further word, so `del k --prev-kv true` would delete up to "true". */
function refuseSwitchValue(known: Flags, [before = "", word = ""]: readonly string[]): void {
  const name = /^--?(.+)$/.exec(before)?.[1] ?? "";
  if (known[name]?.type !== "bool" || !/^(true|false)$/i.test(word)) return;
  throw badArguments(`"${word}" is no value of ${before} but an argument: write ${before}=${word}`);
}

/** A shell splits “my key” into two arguments, which would be a key and a value, or a range. */
function refuseSplitQuotation(args: readonly string[]): void {
  // An argument with a space was quoted for the shell.
  if (args.some((arg) => /\s/.test(arg)) || !splitsPastedQuotation(args)) return;
  const remedy = 'write plain ones; arguments that are meant so go behind "--"';
  throw badArguments(`typographic quotation marks don't group ${args.join(" ")}: ${remedy}`);
}

/**
 * A verb's flag may come before the verb. If the same name is a switch for one verb and takes a
 * value for another, the next word is its value, as in cobra.
 */
function flagsBelow<Context>(entries: readonly Entry<Context>[] = []): Flags {
  const all = entries
    .flatMap((entry) => (isGroup(entry) ? entry.verbs : [entry]))
    .flatMap(({ flags }) => Object.entries(flags))
    .map(([name, { shorthand: _, ...flag }]) => [name, flag] as const);
  return Object.fromEntries([...all, ...all.filter(([, { type }]) => type !== "bool")]);
}

interface PastedFlag {
  /** Says what was probably meant. */
  readonly text: string;
  /** As a flag it would take the next word. */
  readonly needsValue: boolean;
}

/** Recognizes a word that is a flag but for its typographic dash. */
function pastedFlag(known: Flags, word: string): PastedFlag | undefined {
  // A line's words hold one character a byte.
  const shown = withPlainDashes(word) ? word : readable(word);
  const plain = withPlainDashes(shown);
  if (plain === undefined) return undefined;
  const [name = "", value] = plain.slice(2).split("=", 2);
  const short = Object.values(known).find(({ shorthand }) => shorthand === name);
  const flag = short ?? known[name];
  if (flag === undefined) return undefined;
  const way = `write ${short ? plain.slice(1) : plain}; an argument that begins so goes behind "--"`;
  return {
    text: `"${shown}" begins with a typographic dash, as pasted texts do: ${way}`,
    needsValue: flag.type !== "bool" && value === undefined,
  };
}

function findEntry<Context>(
  entries: readonly Entry<Context>[],
  word: string,
  path: readonly string[],
): Entry<Context> {
  const names = (entry: Entry<Context>) => [
    entry.name,
    ...(isGroup(entry) ? [] : (entry.aliases ?? [])),
  ];
  const exact = entries.find((entry) => names(entry).includes(word));
  if (exact !== undefined) return exact;
  const begun = entries
    .filter((entry) => isGroup(entry) || entry.needsFullName !== true)
    .filter((entry) => names(entry).some((name) => name.startsWith(word)));
  if (begun.length === 1) return begun[0]!;
  const where = path.join(" ");
  const help = `Run '${where} --help' for usage.\n`;
  const known = entries.map(({ name }) => name);
  const meant = suggestions(word, known);
  const question = meant.length === 0 ? "" : `\n\nDid you mean this?\n\t${meant.join("\n\t")}\n`;
  throw new CtlError("error", `unknown command "${word}" for "${where}"${question}`, { help });
}

interface Taken {
  readonly flags: readonly string[];
  readonly usesNext: boolean;
}

function takeFlag(known: Flags, word: string, next: string | undefined): Taken {
  const match = /^--?([^=]+)(?:=(.*))?$/s.exec(word);
  const name = match?.[1] ?? "";
  const flag = known[name];
  if (flag !== undefined && (word.startsWith("--") || name.length > 1)) {
    return withValue(name, flag, { spelled: `--${name}`, inline: match?.[2], next });
  }
  return word.startsWith("--") ? { flags: [word], usesNext: false } : takeShort(known, word, next);
}

/** `-i`, `-wjson`, `-w=json`, `-w json`, `-ih`. */
function takeShort(known: Flags, word: string, next: string | undefined): Taken {
  const flags: string[] = [];
  for (let at = 1; at < word.length; at++) {
    const letter = word[at]!;
    const found = Object.entries(known).find(([, flag]) => flag.shorthand === letter);
    if (found === undefined) {
      throw new CtlError("error", `unknown shorthand flag: '${letter}' in ${word}`);
    }
    const [name, flag] = found;
    const rest = word.slice(at + 1);
    const isEnd = rest === "" || rest.startsWith("=") || flag.type !== "bool";
    if (isEnd) {
      const inline = rest === "" ? undefined : rest.replace(/^=/, "");
      const taken = withValue(name, flag, { spelled: `'${letter}' in ${word}`, inline, next });
      return { flags: [...flags, ...taken.flags], usesNext: taken.usesNext };
    }
    flags.push(`--${name}=true`);
  }
  return { flags, usesNext: false };
}

function withValue(
  name: string,
  flag: Flag<FlagValue>,
  text: {
    readonly spelled: string;
    readonly inline: string | undefined;
    readonly next?: string | undefined;
  },
): Taken {
  if (text.inline !== undefined) return { flags: [`--${name}=${text.inline}`], usesNext: false };
  if (flag.type === "bool") return { flags: [`--${name}=true`], usesNext: false };
  if (text.next !== undefined) return { flags: [`--${name}=${text.next}`], usesNext: true };
  throw new CtlError("error", `flag needs an argument: ${text.spelled}`);
}

/** Edits between a mistyped name and the one that was meant; cobra's SuggestionsMinimumDistance. */
const EDITS_MAX = 2;

/** Suggests names for a mistyped `word`: those within a few edits, or that begin with it. */
function suggestions(word: string, names: readonly string[]): string[] {
  const typed = word.toLowerCase();
  const near = names.filter((name) => {
    const known = name.toLowerCase();
    return known.startsWith(typed) || editsBetween(typed, known) <= EDITS_MAX;
  });
  return near.sort();
}
