import { createRequire } from "node:module";
import { decodeText, goQuote } from "@kvorum/base";
import { type FlagValue, FlagValues, isIntegerType, parseFlagValue } from "../flag-value.ts";
import { type Flag, type FlagName, flags } from "../flags.ts";
import { type LegacySetting, translatedFlags } from "../legacy/legacy-flags.ts";
import { type UnknownKey, type UnreadValue, unreadValues } from "./unread-values.ts";

export type ConfigFileResult =
  | {
      readonly kind: "values";
      readonly values: FlagValues;
      readonly legacy: readonly LegacySetting[];
      /** Dotted paths of what stands in the file and means nothing. */
      readonly unknownKeys: readonly string[];
      /** Keys that stand twice in one mapping; as in etcd, the last one counts. */
      readonly repeatedKeys: readonly string[];
      readonly unread: readonly UnreadValue[];
    }
  /** `plain` is set where etcd writes the message to stderr as it is, instead of logging it. */
  | { readonly kind: "error"; readonly message: string; readonly plain: boolean };

const require = createRequire(import.meta.url);

/** Loaded where there is a file to read: a start without one is 40 ms shorter. */
export const loadYaml = () => require("yaml") as typeof import("yaml");

type Json = Readonly<Record<string, unknown>>;

/** The same document twice. */
interface Document {
  readonly typed: Json;
  /** Numbers and booleans as their source text, for flags that take "1.10", "007" or "no". */
  readonly written: Json;
}

class FileProblem extends Error {
  override readonly name = "FileProblem";
  readonly plain: boolean;
  constructor(message: string, plain = false) {
    super(message);
    this.plain = plain;
  }
}

/**
 * Reads a configuration file: the flags' names as keys, some of them grouped (see `yaml` in the
 * table). A value is written as for etcd, where a duration is in whole nanoseconds, or as on the
 * command line. Keys are compared without case, and unknown keys are skipped, as etcd's decoder
 * does; here they are reported.
 * @param path for messages
 */
export function parseConfigFile(bytes: Uint8Array, path: string): ConfigFileResult {
  const decoded = decodeText(bytes);
  if (decoded.kind === "error") {
    return { kind: "error", message: `${path} ${decoded.message}`, plain: false };
  }
  const { text } = decoded;
  try {
    const repeatedKeys: string[] = [];
    const document = toDocument(text, repeatedKeys);
    const values = readValues(document);
    const legacy = readLegacy(document);
    const unknown = unknownKeys(document.typed);
    const names = unknown.map(({ keys }) => keys.join("."));
    const unread = unreadValues(loadYaml(), text, unknown);
    return { kind: "values", values, legacy, unknownKeys: names, repeatedKeys, unread };
  } catch (error) {
    if (!(error instanceof FileProblem)) throw error;
    return { kind: "error", message: error.message, plain: error.plain };
  }
}

/** Behind a key's colon or before a key, where a space is meant: as copied from a web page. */
export const NO_BREAK_SPACE = /^[^\S\n]*\u00a0|^[^\S\n]*[\w-]+:[^\S\n]*\u00a0/m;

function toDocument(text: string, repeatedKeys: string[]): Document {
  const found = NO_BREAK_SPACE.exec(text);
  if (found !== null) {
    const line = text.slice(0, found.index).split("\n").length;
    throw new FileProblem(`line ${line} has a no-break space (U+00A0): write a plain one`);
  }
  const { parseDocument, visit } = loadYaml();
  let typed: unknown;
  let written: unknown;
  try {
    const parsed = parseDocument(text, { version: "1.1", uniqueKeys: false, logLevel: "error" });
    // etcd reads the first document, as of a file that ends with "---".
    const problem = parsed.errors.find(({ code }) => code !== "MULTIPLE_DOCS");
    if (problem !== undefined) throw problem;
    visit(parsed, {
      Scalar: (_key, scalar) => keepText(scalar),
      Map(_key, { items }) {
        const keys = items.map(({ key }) => String(key)).filter((key) => key !== "<<");
        repeatedKeys.push(...keys.filter((key, i) => keys.indexOf(key) < i));
      },
    });
    typed = parsed.toJS();
    visit(parsed, {
      Scalar(_key, scalar) {
        if (["number", "boolean"].includes(typeof scalar.value)) scalar.value = scalar.source;
      },
    });
    written = parsed.toJS();
  } catch (error) {
    const [reason] = (error as Error).message.split("\n", 1);
    throw new FileProblem(`error converting YAML to JSON: yaml: ${reason}`);
  }
  if (typed === null || typed === undefined) return { typed: {}, written: {} };
  if (typeOf(typed) !== "object") throw mismatch(typed, "the configuration", "object");
  return { typed: typed as Json, written: written as Json };
}

/** "e1", ".", "2024-01-01" and "1:30" are texts for etcd, and numbers or dates for the library. */
function keepText(scalar: import("yaml").Scalar): void {
  const { value, format, source } = scalar;
  if (Number.isNaN(value) || value instanceof Date || format === "TIME") scalar.value = source;
}

/** Go's zero values, which templates leave and etcd takes for the default. */
const UNSET = new Map<FlagName, unknown>([
  ["initial-cluster-state", ""],
  ["self-signed-cert-validity", 0],
]);

function readValues({ typed, written }: Document): FlagValues {
  const values = new FlagValues();
  const rows = flags.filter((flag) => flag.yaml !== null);
  for (const flag of rows.sort((left, right) => (left.yaml! < right.yaml! ? -1 : 1))) {
    const path = flag.yaml!.split(".");
    const found = find(typed, path);
    if (found === undefined || found === null) continue;
    if (UNSET.get(flag.name) === found) continue;
    values.set(flag.name, toValue(flag, { found, written: find(written, path) }));
  }
  return values;
}

function readLegacy({ typed, written }: Document): LegacySetting[] {
  return translatedFlags.flatMap((flag): LegacySetting[] => {
    const path = [flag.yaml!];
    const found = find(typed, path);
    if (found === undefined || found === null) return [];
    const value = toValue(flag, { found, written: find(written, path) });
    return [{ flag, written: flag.yaml!, source: "file", parsed: { kind: "ok", value } }];
  });
}

const GROUPS: ReadonlySet<string> = new Set(
  flags.flatMap(({ yaml }) => {
    const parts = yaml?.split(".") ?? [];
    return parts.slice(1).map((_, i) => parts.slice(0, i + 1).join("."));
  }),
);
const KEYS = new Set([...flags, ...translatedFlags].map(({ yaml }) => yaml));

function unknownKeys(node: Json, group: readonly string[] = []): UnknownKey[] {
  return Object.entries(node).flatMap(([name, value]) => {
    const keys = [...group, name];
    // A dot stands for nesting only in the table, so "a.b: 1" is not read.
    if (name.includes(".")) return [{ keys, value }];
    const known = keys.join(".").toLowerCase();
    if (KEYS.has(known)) return [];
    if (!GROUPS.has(known)) return [{ keys, value }];
    return typeof value === "object" && value !== null ? unknownKeys(value as Json, keys) : [];
  });
}

function find(document: Json, path: readonly string[]): unknown {
  let node: unknown = document;
  for (const [depth, key] of path.entries()) {
    if (node === undefined || node === null) return undefined;
    if (typeOf(node) !== "object") throw mismatch(node, path.slice(0, depth).join("."), "object");
    const entries = Object.entries(node as Json);
    const exact = entries.find(([name]) => name === key);
    node = (exact ?? entries.find(([name]) => name.toLowerCase() === key))?.[1];
  }
  return node;
}

/** One value of both forms of a `Document`. */
interface Given {
  readonly found: unknown;
  readonly written: unknown;
}

function toValue(flag: Flag, given: Given): FlagValue {
  const { found, written } = given;
  if (flag.type === "bool") {
    return typeof found === "boolean" ? found : asOnCommandLine(flag, given, "bool");
  }
  if (isIntegerType(flag.type) || flag.type === "duration") return toInteger(flag, given);
  if (isYamlList(flag)) return toList(flag, given);
  if (flag.name === "join" && Array.isArray(found)) return fromText(flag, found.join());
  // Without quotes, YAML reads this flag's JSON as a mapping.
  const isJson = flag.name === "log-rotation-config-json" && typeOf(found) === "object";
  if (isJson) return JSON.stringify(found);
  if (typeof written !== "string") throw mismatch(found, flag.yaml!, "string");
  return fromText(flag, written);
}

/** Reads a value that is not of the type that etcd's decoder wants, `typeName`, as the flag does. */
function asOnCommandLine(flag: Flag, { found, written }: Given, typeName: string): FlagValue {
  const problem = mismatch(found, flag.yaml!, typeName);
  if (typeof written !== "string") throw problem;
  const parsed = parseFlagValue(flag, written);
  if (parsed.kind === "ok") return parsed.value;
  const wanted = { bool: "true or false", "time.Duration": "a duration such as 5s" }[typeName];
  const remedy = `write ${wanted ?? "a whole number in its range"}`;
  throw new FileProblem(`${problem.message} (${goQuote(written)}: ${remedy})`);
}

function fromText(flag: Flag, found: string): FlagValue {
  const key = flag.yaml!;
  // The allowed values of an enum are checked later, with another message than a flag's.
  if (flag.type === "enum" || flag.type === "enums" || flag.type === "string") return found;
  const parsed = parseFlagValue(flag, found);
  if (parsed.kind === "ok") return parsed.value;
  if (flag.type === "gates") throw new FileProblem(parsed.message);
  if (flag.type === "urls") {
    throw new FileProblem(`unexpected error setting up ${key}: ${parsed.message}`, true);
  }
  throw new FileProblem(`invalid value ${goQuote(found)} for ${key}: ${parsed.message}`);
}

function toInteger(flag: Flag, given: Given): FlagValue {
  const { found } = given;
  const typeName = flag.type === "duration" ? "time.Duration" : flag.type;
  if (typeof found !== "number") return asOnCommandLine(flag, given, typeName);
  const negative = found < 0 && flag.type.startsWith("uint");
  const tooLarge = flag.type === "uint32" && found > 0xffff_ffff;
  if (!Number.isInteger(found) || negative || tooLarge) {
    throw mismatch(found, flag.yaml!, typeName, ` ${found}`);
  }
  return found;
}

function isYamlList(flag: Flag): boolean {
  return flag.type === "list" || (flag.type === "set" && flag.name !== "host-whitelist");
}

function toList(flag: Flag, given: Given): FlagValue {
  const { written } = given;
  if (!Array.isArray(written)) return asOnCommandLine(flag, given, "[]string");
  for (const item of written) {
    if (typeof item !== "string") throw mismatch(item, flag.yaml!, "string");
  }
  return written as readonly string[];
}

function mismatch(found: unknown, key: string, typeName: string, shown = ""): FileProblem {
  return new FileProblem(
    "error unmarshaling JSON: while decoding JSON: json: " +
      `cannot unmarshal ${typeOf(found)}${shown} into ${key} of type ${typeName}`,
  );
}

function typeOf(value: unknown): string {
  if (Array.isArray(value)) return "array";
  return typeof value === "boolean" ? "bool" : typeof value;
}
