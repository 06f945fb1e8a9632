import { goQuote, parseGoBool, parseGoDuration, parseGoInteger } from "@kvorum/base";
import { CtlError } from "./ctl-error.ts";

type FlagType = "bool" | "string" | "int" | "uint" | "duration" | "strings";

/** One flag of a command. Its type decides how its text is parsed. */
export interface Flag<T> {
  readonly type: FlagType;
  readonly initial: T;
  readonly usage: string;
  readonly shorthand?: string;
  readonly isHidden?: boolean;
  /** What a shell offers as its value. */
  readonly choices?: readonly string[];
}

export type Flags = Readonly<Record<string, Flag<FlagValue>>>;
export type FlagValue = boolean | string | number | readonly string[];
export type FlagValues<F extends Flags> = {
  readonly [Name in keyof F]: F[Name] extends Flag<infer T> ? T : never;
};

type Extras = Pick<Flag<FlagValue>, "shorthand" | "isHidden" | "choices">;

/** Flag constructors; durations are in milliseconds. */
export const flag = {
  bool: (usage: string, initial = false, extras: Extras = {}): Flag<boolean> => {
    return { type: "bool", initial, usage, ...extras };
  },
  string: (usage: string, initial = "", extras: Extras = {}): Flag<string> => {
    return { type: "string", initial, usage, ...extras };
  },
  /** An int64, saturated at 2^53 - 1: revisions and limits stay far below. */
  int: (usage: string, initial = 0, extras: Extras = {}): Flag<number> => {
    return { type: "int", initial, usage, ...extras };
  },
  uint: (usage: string, initial = 0, extras: Extras = {}): Flag<number> => {
    return { type: "uint", initial, usage, ...extras };
  },
  duration: (usage: string, initialMs: number, extras: Extras = {}): Flag<number> => {
    return { type: "duration", initial: initialMs, usage, ...extras };
  },
  /** A list with commas; given again it grows. */
  strings: (
    usage: string,
    initial: readonly string[],
    extras: Extras = {},
  ): Flag<readonly string[]> => {
    return { type: "strings", initial, usage, ...extras };
  },
} as const;

/** The value that `text` means. @throws CtlError with pflag's text */
export function parseFlag(name: string, { type, shorthand }: Flag<FlagValue>, text: string) {
  const result = READERS[type](text);
  if (typeof result !== "object" || !("fault" in result)) return result;
  const spelled = shorthand === undefined ? `--${name}` : `-${shorthand}, --${name}`;
  const what = `invalid argument ${goQuote(text)} for ${goQuote(spelled)} flag`;
  throw new CtlError("error", `${what}: ${result.fault}`);
}

type Fault = { readonly fault: string };

const READERS: Readonly<Record<FlagType, (text: string) => FlagValue | Fault>> = {
  bool: readBool,
  string: (text) => text,
  int: (text) => readInteger(text, "ParseInt"),
  uint: (text) => readInteger(text, "ParseUint"),
  duration: readDuration,
  strings: (text) => (text === "" ? [] : text.split(",")),
};

function readBool(text: string): boolean | Fault {
  return (
    parseGoBool(text) ?? { fault: `strconv.ParseBool: parsing ${goQuote(text)}: invalid syntax` }
  );
}

/** Go's strconv with base 0: decimal, 0x, 0o, 0b. Go takes 010 for 8, and few people do. */
function readInteger(text: string, what: "ParseInt" | "ParseUint"): number | Fault {
  const value = parseInteger(text, { bits: 64, isSigned: what === "ParseInt", base: 0 });
  if (typeof value !== "bigint") {
    return { fault: `strconv.${what}: parsing ${goQuote(text)}: ${value}` };
  }
  if (/^[+-]?0[\d_]/.test(text) && value !== BigInt(text.replaceAll("_", ""))) {
    return {
      fault: `a leading zero would make it the octal number for ${value}: leave the zero out`,
    };
  }
  return saturated(value);
}

/** Converts a revision or limit to a number, clamped: anything larger means "no limit" anyway. */
export function saturated(value: bigint): number {
  const bound = BigInt(Number.MAX_SAFE_INTEGER);
  return Number(value > bound ? bound : value < -bound ? -bound : value);
}

/** Go's strconv.ParseInt and ParseUint. Returns the reason as a string on failure. */
export function parseInteger(
  text: string,
  form: { readonly base: 0 | 10 | 16; readonly isSigned: boolean; readonly bits: 64 },
): bigint | "invalid syntax" | "value out of range" {
  const value = parseGoInteger(text, form.base);
  if (value === undefined || (!form.isSigned && /^[+-]/.test(text))) return "invalid syntax";
  const fits = form.isSigned
    ? BigInt.asIntN(64, value) === value
    : BigInt.asUintN(64, value) === value;
  return fits ? value : "value out of range";
}

function readDuration(text: string): number | Fault {
  const nanoseconds = parseGoDuration(text);
  return typeof nanoseconds === "number" ? nanoseconds / 1e6 : nanoseconds;
}
