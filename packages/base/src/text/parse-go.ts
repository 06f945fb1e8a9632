import { goQuote } from "./go-quote.ts";

/** Parsers for the value syntax of Go's standard library, which etcd's flags and tools use. */

const TRUE_WORDS = new Set(["1", "t", "T", "TRUE", "true", "True"]);
const FALSE_WORDS = new Set(["0", "f", "F", "FALSE", "false", "False"]);

/** strconv.ParseBool; undefined where Go reports a syntax error. */
export function parseGoBool(text: string): boolean | undefined {
  if (TRUE_WORDS.has(text)) return true;
  return FALSE_WORDS.has(text) ? false : undefined;
}

const INTEGERS = {
  0: /^([+-]?)(0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO]?[0-7_]*|[1-9][0-9_]*)$/,
  10: /^([+-]?)([0-9]+)$/,
  16: /^([+-]?)([0-9a-fA-F]+)$/,
} as const;
const MISPLACED_UNDERSCORE = /^[+-]?_|__|_$/;

/**
 * strconv.ParseInt: in base 0 decimal, 0x, 0o, 0b and a leading 0 for octal, with underscores
 * between digits. Exact, so as a bigint; undefined where Go reports a syntax error.
 */
export function parseGoInteger(text: string, base: keyof typeof INTEGERS = 0): bigint | undefined {
  const found = INTEGERS[base].exec(text);
  if (!found || MISPLACED_UNDERSCORE.test(text)) return undefined;
  const digits = found[2]!.replaceAll("_", "");
  if (base === 0 && /^0[xXbBoO]$/.test(digits)) return undefined;
  const isOctal = base === 0 && /^0[0-7]+$/.test(digits);
  const value = BigInt(base === 16 ? `0x${digits}` : isOctal ? `0o${digits.slice(1)}` : digits);
  return found[1] === "-" ? -value : value;
}

const UNIT_NANOSECONDS: ReadonlyMap<string, number> = new Map([
  ["ns", 1],
  ["us", 1e3],
  ["\u00b5s", 1e3],
  ["\u03bcs", 1e3],
  ["ms", 1e6],
  ["s", 1e9],
  ["m", 60e9],
  ["h", 3600e9],
]);
const DURATION_PART = /(\d*)(?:\.(\d*))?([^\d.]*)/y;
const DURATION_NANOSECONDS_MAX = 2 ** 63;

/** time.ParseDuration in whole nanoseconds ("1m30s" is 90e9), or Go's error. */
export function parseGoDuration(text: string): number | { readonly fault: string } {
  const fault = (what: string) => ({ fault: `time: ${what} duration ${goQuote(text)}` });
  const body = text.replace(/^[+-]/, "");
  if (body === "0") return 0;
  if (body === "") return fault("invalid");
  let total = 0;
  for (let at = 0; at < body.length; at = DURATION_PART.lastIndex) {
    DURATION_PART.lastIndex = at;
    const [, whole, fraction = "", unit = ""] = DURATION_PART.exec(body)!;
    if (whole === "" && fraction === "") return fault("invalid");
    if (unit === "") return fault("missing unit in");
    const nanoseconds = UNIT_NANOSECONDS.get(unit);
    if (nanoseconds === undefined) return fault(`unknown unit ${goQuote(unit)} in`);
    total += Number(`${whole}.${fraction}`) * nanoseconds;
  }
  if (total >= DURATION_NANOSECONDS_MAX) return fault("invalid");
  return total === 0 ? 0 : Math.trunc(text.startsWith("-") ? -total : total);
}

/** Go's duration, which may begin with days: "1d12h". In milliseconds; undefined if invalid. */
export function parseDurationWithDays(text: string): number | undefined {
  const nanoseconds = parseGoDuration(text.trim().replace(/^(\d+)d/, (_, days) => `${24 * days}h`));
  return typeof nanoseconds === "number" ? nanoseconds / 1e6 : undefined;
}
