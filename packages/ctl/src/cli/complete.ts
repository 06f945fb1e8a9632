import type { Flag, Flags, FlagValue } from "./flags.ts";
import { type Entry, isGroup, type Verb } from "./verb.ts";

interface Tool<Context> {
  readonly entries: readonly Entry<Context>[];
  readonly globals: Flags;
}

/** The completions that a shell may offer for the word at its cursor. */
export interface Completion {
  /** Each candidate is followed by a tab and its description, if it has one. */
  readonly candidates: readonly string[];
  /** Whether file names fit there, too. */
  readonly takesFiles: boolean;
}

/**
 * Completes a command line.
 * @param words without the tool's name; the last one is the word at the cursor, perhaps empty
 */
export function complete<Context>(tool: Tool<Context>, words: readonly string[]): Completion {
  const before = words.slice(0, -1);
  const current = words.at(-1) ?? "";
  const { entries, verb, argsCount, isBehindDashes } = walk(tool, before);
  const flags: Flags = { ...verb?.flags, ...tool.globals };
  const last = isBehindDashes ? undefined : openFlag(flags, before.at(-1));
  if (last !== undefined) return valuesOf(last, "", current);
  if (current.startsWith("-") && !isBehindDashes) {
    const equals = current.indexOf("=");
    if (equals < 0) return only(flagCandidates(flags, current));
    const flag = flags[current.slice(0, equals).replace(/^--?/, "")];
    const start = current.slice(0, equals + 1);
    return flag === undefined ? only([]) : valuesOf(flag, start, current.slice(equals + 1));
  }
  if (entries !== undefined) {
    const fitting = entries.filter(({ name }) => name.startsWith(current));
    return only(fitting.map(({ name, summary }) => `${name}\t${summary}`).sort());
  }
  const choices = argsCount === 0 ? verb?.choices : undefined;
  if (choices !== undefined) return only(choices.filter((choice) => choice.startsWith(current)));
  return { candidates: [], takesFiles: true };
}

interface Place<Context> {
  /** What may follow as a command; undefined behind a verb. */
  readonly entries: readonly Entry<Context>[] | undefined;
  readonly verb: Verb<Context> | undefined;
  readonly argsCount: number;
  readonly isBehindDashes: boolean;
}

function walk<Context>(tool: Tool<Context>, words: readonly string[]): Place<Context> {
  let entries: readonly Entry<Context>[] | undefined = tool.entries;
  let verb: Verb<Context> | undefined;
  let argsCount = 0;
  for (let i = 0; i < words.length; i++) {
    const word = words[i]!;
    if (word === "--") return { entries: undefined, verb, argsCount, isBehindDashes: true };
    if (word.startsWith("-")) {
      if (openFlag({ ...verb?.flags, ...tool.globals }, word) !== undefined) i++;
      continue;
    }
    const entry: Entry<Context> | undefined = entries?.find(({ name }) => name === word);
    if (entry === undefined) {
      argsCount++;
      continue;
    }
    entries = isGroup(entry) ? entry.verbs : undefined;
    if (!isGroup(entry)) verb = entry;
  }
  return { entries, verb, argsCount, isBehindDashes: false };
}

/** The flag that `word` names, if its value is the next word. */
function openFlag(flags: Flags, word: string | undefined): Flag<FlagValue> | undefined {
  if (word === undefined || !/^--?[^-=]+[^=]*$/.test(word)) return undefined;
  const name = word.replace(/^--?/, "");
  const short = Object.values(flags).find(({ shorthand }) => shorthand === name);
  const flag = word.startsWith("--") || short === undefined ? flags[name] : short;
  return flag?.type === "bool" ? undefined : flag;
}

function flagCandidates(flags: Flags, current: string): string[] {
  const fitting = Object.entries(flags).filter(([name, { isHidden }]) => {
    return !isHidden && `--${name}`.startsWith(current);
  });
  return fitting.map(([name, { usage }]) => `--${name}\t${usage}`).sort();
}

function valuesOf({ choices }: Flag<FlagValue>, start: string, current: string): Completion {
  if (choices === undefined) return { candidates: [], takesFiles: true };
  const fitting = choices.filter((choice) => choice.startsWith(current));
  return only(fitting.map((choice) => `${start}${choice}`));
}

function only(candidates: readonly string[]): Completion {
  return { candidates, takesFiles: false };
}
