import { goQuote, withPlainDashes } from "@kvorum/base";
import { FlagValues, parseFlagValue } from "../flag-value.ts";
import { type Flag, findFlag } from "../flags.ts";
import { findLegacyFlag, type LegacySetting } from "../legacy/legacy-flags.ts";

export type ScanResult =
  | {
      readonly kind: "values";
      readonly values: FlagValues;
      readonly legacy: readonly LegacySetting[];
      /** Arguments after the last flag. */
      readonly rest: readonly string[];
    }
  | { readonly kind: "help" }
  | { readonly kind: "usage-error"; readonly message: string };

const usageError = (message: string) => ({ kind: "usage-error", message }) as const;

/**
 * Reads a command line as Go's flag package does: one or two dashes, "-f v", "-f=v", booleans
 * without a value or with "=". The first other argument or "--" ends the flags, the first error
 * ends all.
 */
export function scanArguments(argv: readonly string[]): ScanResult {
  const values = new FlagValues();
  /** The values of --feature-gates and --join add up when the flag is repeated, unlike others. */
  const lists = new Map<string, string>();
  const legacy = new Map<string, LegacySetting>();
  let at = 0;
  while (at < argv.length) {
    const argument = argv[at]!;
    if (argument.length < 2 || !argument.startsWith("-")) break;
    at++;
    if (argument === "--") break;
    const body = argument.slice(argument.startsWith("--") ? 2 : 1);
    if (body === "" || body.startsWith("-") || body.startsWith("=")) {
      return usageError(`bad flag syntax: ${argument}`);
    }
    const equals = body.indexOf("=");
    const name = equals < 0 ? body : body.slice(0, equals);
    const flag = findFlag(name) ?? findLegacyFlag(name);
    if (!flag) {
      if (name === "help" || name === "h") return { kind: "help" };
      return usageError(`flag provided but not defined: -${name}${meantFlag(argument)}`);
    }
    let text = equals < 0 ? undefined : body.slice(equals + 1);
    if (text === undefined && flag.type === "bool") text = "true";
    text ??= argv[at++];
    if (text === undefined) return usageError(`flag needs an argument: -${name}`);
    if (flag.type === "gates" || name === "join") {
      text = lists.get(name) ? `${lists.get(name)},${text}` : text;
      lists.set(name, text);
    }
    const parsed = parseFlagValue(flag, text);
    if (parsed.kind === "error") return usageError(invalidValue(flag, text, parsed.message));
    if ("successor" in flag)
      legacy.set(name, { flag, written: `--${name}`, source: "flag", parsed });
    else values.set(flag.name, parsed.value);
  }
  return { kind: "values", values, legacy: [...legacy.values()], rest: argv.slice(at) };
}

/**
 * A hint at the flag that `word` was meant to be, to append to the message; "" if none is close.
 */
export function meantFlag(word: string): string {
  const plain = withPlainDashes(word);
  const isTypographic = plain !== undefined;
  const [name = ""] = (plain ?? word).replace(/^-+/, "").split("=", 1);
  const flag = findFlag(name.toLowerCase().replaceAll("_", "-"));
  // A correctly spelled flag is merely in the wrong position.
  if (flag === undefined || (flag.name === name && !isTypographic)) return "";
  const why = isTypographic ? " (it begins with a typographic dash, as pasted texts do)" : "";
  return `; write --${flag.name}${why}`;
}

function invalidValue(flag: Flag, text: string, cause: string): string {
  const shown = flag.secret ? "(hidden)" : goQuote(text);
  return flag.type === "bool"
    ? `invalid boolean value ${shown} for -${flag.name}: ${cause}`
    : `invalid value ${shown} for flag -${flag.name}: ${cause}`;
}
