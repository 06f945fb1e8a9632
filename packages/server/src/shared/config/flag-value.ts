import {
  assert,
  goQuote,
  parseGoBool,
  parseGoDuration,
  parseGoInteger,
  unreachable,
} from "@kvorum/base";
import { type FeatureGates, parseFeatureGates, withDefaultGates } from "./feature-gates.ts";
import { type Flag, type FlagName, type FlagType, flagNamed, flags } from "./flags.ts";
import type { UrlResult } from "./listen-url.ts";
import { type ListenUrl, parseListenUrls } from "./listen-url.ts";

/** A duration is in nanoseconds, exactly as in Go; `FlagValues.durationMs` converts. */
export type FlagValue =
  string | boolean | number | readonly string[] | readonly ListenUrl[] | Partial<FeatureGates>;

export type FlagValueResult =
  | { readonly kind: "ok"; readonly value: FlagValue }
  | { readonly kind: "error"; readonly message: string };

const ok = (value: FlagValue): FlagValueResult => ({ kind: "ok", value });
const fail = (message: string): FlagValueResult => ({ kind: "error", message });

/** Smallest and largest value; 64-bit ones end at the safe integers, far above sensible values. */
const INTEGER_BOUNDS: Partial<Record<FlagType, readonly [bigint, bigint]>> = {
  int: [BigInt(Number.MIN_SAFE_INTEGER), BigInt(Number.MAX_SAFE_INTEGER)],
  int64: [BigInt(Number.MIN_SAFE_INTEGER), BigInt(Number.MAX_SAFE_INTEGER)],
  uint: [0n, BigInt(Number.MAX_SAFE_INTEGER)],
  uint32: [0n, 0xffff_ffffn],
  uint64: [0n, BigInt(Number.MAX_SAFE_INTEGER)],
};

export function isIntegerType(type: FlagType): boolean {
  return INTEGER_BOUNDS[type] !== undefined;
}

/** Reads `text` as the flag's type. The messages are those of Go's flag package and of etcd. */
export function parseFlagValue(flag: Flag, text: string): FlagValueResult {
  switch (flag.type) {
    case "string":
      return ok(text);
    case "bool": {
      const value = parseGoBool(text);
      return value === undefined ? fail("parse error") : ok(value);
    }
    case "int":
    case "int64":
    case "uint":
    case "uint32":
    case "uint64":
      return parseInteger(flag.type, text);
    case "duration": {
      const nanoseconds = parseGoDuration(text);
      return typeof nanoseconds === "number" ? ok(nanoseconds) : fail("parse error");
    }
    case "urls":
      return parseUrls(flag, text);
    case "origins":
      return parseOrigins(text);
    case "list":
      return ok(text === "" ? [] : text.split(","));
    case "set":
      return ok(text === "" ? [] : [...new Set(text.split(","))].sort());
    case "enum":
      return flag.choices.includes(text) ? ok(text) : fail("invalid value");
    case "enums": {
      const bad = text === "" ? undefined : text.split(",").find((v) => !flag.choices.includes(v));
      return bad === undefined ? ok(text) : fail(`invalid value ${goQuote(bad)}`);
    }
    case "gates": {
      const parsed = parseFeatureGates(text);
      return parsed.kind === "ok" ? ok(parsed.given) : parsed;
    }
    default:
      return unreachable(flag.type);
  }
}

function parseInteger(type: FlagType, text: string): FlagValueResult {
  const value = parseGoInteger(text);
  const [min, max] = INTEGER_BOUNDS[type]!;
  const badSign = min === 0n && /^[+-]/.test(text);
  if (value === undefined || badSign) return fail(integerError(type, text, "invalid syntax"));
  if (value < min || value > max) return fail(integerError(type, text, "value out of range"));
  return ok(Number(value));
}

// Go's own flag types shorten the error; etcd's uint32 shows strconv's.
function integerError(type: FlagType, text: string, cause: string): string {
  if (type === "uint32") return `strconv.ParseUint: parsing ${goQuote(text)}: ${cause}`;
  return cause === "invalid syntax" ? "parse error" : cause;
}

function parseUrls(flag: Flag, text: string): FlagValueResult {
  // etcd keeps the default when the value is empty, although the flag then counts as given.
  const effective = text === "" ? flag.default : text;
  if (effective === "") return ok([]);
  const list = flag.name === "join" ? splitJoinList(effective) : undefined;
  if (list?.kind === "error") return list;
  const parsed = parseListenUrls(list?.value ?? effective.split(","));
  if (parsed.kind === "error") return fail(parsed.message);
  const unique = new Map(parsed.value.map((url) => [url.href, url]));
  return ok([...unique.values()]);
}

function parseOrigins(text: string): FlagValueResult {
  if (text === "") return ok([]);
  if (text === "*") return ok(["*"]);
  const parsed = parseListenUrls(text.split(",").map(withPort));
  if (parsed.kind === "error") return fail(parsed.message);
  return ok([...new Set(parsed.value.map(({ href }) => href.replace(USUAL_PORT, "$1$2")))]);
}

/** A browser leaves these ports out of the origin that it names. */
const USUAL_PORT = /^(http:\/\/.*):80$|^(https:\/\/.*):443$/;

function withPort(origin: string): string {
  const portless = /^(https?):\/\/([^:/]+|\[[^\]]+\])\/?$/.exec(origin.trim());
  if (portless === null) return origin;
  const [, scheme, host] = portless;
  return `${scheme}://${host}:${scheme === "https" ? 443 : 80}`;
}

/** The values of all flags: those that were given over the defaults of the table. */
export class FlagValues {
  readonly #given = new Map<FlagName, FlagValue>();

  set(name: FlagName, value: FlagValue): void {
    this.#given.set(name, value);
  }

  /** A copy in which `name` is set. */
  with(name: FlagName, value: FlagValue): FlagValues {
    const copy = new FlagValues();
    for (const entry of this.#given) copy.set(...entry);
    copy.set(name, value);
    return copy;
  }

  isGiven(name: FlagName): boolean {
    return this.#given.has(name);
  }

  value(name: FlagName): FlagValue {
    const given = this.#given.get(name);
    return given ?? defaultValue(flagNamed(name));
  }

  /** True when the value is not the one that an absent flag has. */
  differs(name: FlagName): boolean {
    const given = this.#given.get(name);
    if (given === undefined) return false;
    return JSON.stringify(given) !== JSON.stringify(defaultValue(flagNamed(name)));
  }

  text(name: FlagName): string {
    const value = this.value(name);
    assert(typeof value === "string", `flag ${name} is no text`);
    return value;
  }

  bool(name: FlagName): boolean {
    const value = this.value(name);
    assert(typeof value === "boolean", `flag ${name} is no boolean`);
    return value;
  }

  number(name: FlagName): number {
    const value = this.value(name);
    assert(typeof value === "number", `flag ${name} is no number`);
    return value;
  }

  durationMs(name: FlagName): number {
    return this.number(name) / 1e6;
  }

  urls(name: FlagName): readonly ListenUrl[] {
    const value = this.value(name);
    assert(Array.isArray(value), `flag ${name} is no list`);
    return value as readonly ListenUrl[];
  }

  list(name: FlagName): readonly string[] {
    const value = this.value(name);
    assert(Array.isArray(value), `flag ${name} is no list`);
    return value as readonly string[];
  }

  gates(): FeatureGates {
    return withDefaultGates(this.givenGates());
  }

  givenGates(): Partial<FeatureGates> {
    return this.value("feature-gates") as Partial<FeatureGates>;
  }

  /** Names of the flags that were given, in the table's order. */
  givenNames(): readonly FlagName[] {
    return flags.filter((flag) => this.#given.has(flag.name)).map((flag) => flag.name);
  }
}

function defaultValue(flag: Flag): FlagValue {
  const parsed = parseFlagValue(flag, flag.default);
  assert(parsed.kind === "ok", `the default of flag ${flag.name} is not valid`);
  return parsed.value;
}

/** The data directory, which by default is named after the member. */
export function dataDirOf(values: FlagValues): string {
  return values.text("data-dir") || `${values.text("name")}.etcd`;
}

/**
 * Splits the list of --join as people type it, or as a template's loop makes it: with commas or
 * spaces, and with a comma or a slash after a URL.
 */
function splitJoinList(text: string): UrlResult<readonly string[]> {
  const urls = text.match(/[^\s,]+/g) ?? [];
  const message = urls.length === 0 ? "the list names no URL" : urls.map(faultOf).find(Boolean);
  if (message !== undefined) return { kind: "error", message };
  return { kind: "ok", value: urls.map((url) => url.replace(/^(https?:\/\/[^/]+)\/$/i, "$1")) };
}

function faultOf(url: string): string | undefined {
  if (/^[^:/]*=/.test(url)) return "--join takes URLs without names: leave out each NAME=";
  if (/:\/\/|^unixs?:/.test(url)) return undefined;
  return `${goQuote(url)} has no scheme: write http://${url}, or https:// for TLS`;
}
