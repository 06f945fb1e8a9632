import { parseSize } from "@kvorum/backends";
import { decodeText, goQuote } from "@kvorum/base";
import type { Document, LineCounter } from "yaml";
import { loadYaml, NO_BREAK_SPACE } from "../../../shared/config/sources/config-file.ts";
import { limitBounds } from "./limits.ts";

const KEYS = {
  prefixes: ["bytes", "keys"],
  clients: [
    "writes-per-second",
    "write-bytes-per-second",
    "read-bytes-per-second",
    "leases",
    "watches",
  ],
} as const;

export type Section = keyof typeof KEYS;
export const SECTIONS = Object.keys(KEYS) as readonly Section[];

/** One number of the file, with the calls that it has refused and delayed since the start. */
export interface Limit {
  readonly max: number;
  refusals: number;
  delays: number;
}

/** The limits of one prefix or client, by their names in the file. */
export type Rule<In extends Section> = Partial<Record<(typeof KEYS)[In][number], Limit>>;

/** The content of a limits file. */
export type Rules = { readonly [In in Section]: ReadonlyMap<string, Rule<In>> };

/** The name that stands for each client without an entry of its own. */
export const OTHER_CLIENTS = "*";

/** `message` is worded to follow the file's name. */
export type ParsedLimits =
  | { readonly kind: "rules"; readonly rules: Rules }
  | { readonly kind: "error"; readonly message: string };

/** A mistake at the key that `path` leads to. */
class Mistake extends Error {
  readonly path: readonly unknown[];
  constructor(path: readonly unknown[], message: string) {
    super(message);
    this.path = path;
  }
}

/** Reads a limits file. Unknown and repeated keys are errors, since a limit would be lost. */
export function parseLimits(bytes: Uint8Array): ParsedLimits {
  if (bytes.length > limitBounds.fileBytesMax) {
    const message = `has ${bytes.length} bytes, but may have ${limitBounds.fileBytesMax}: use fewer entries`;
    return { kind: "error", message };
  }
  const decoded = decodeText(bytes);
  if (decoded.kind === "error") return decoded;
  const { text } = decoded;
  const { isScalar, LineCounter, parseAllDocuments } = loadYaml();
  const lineCounter: LineCounter = new LineCounter();
  // With this schema every scalar is text, so a client named "007" or "no" keeps its name.
  const options = { schema: "failsafe", merge: true, prettyErrors: false, lineCounter } as const;
  const documents = parseAllDocuments(text, { ...options, logLevel: "error" });
  const errorAt = (offset: number, reason: string): ParsedLimits => ({
    kind: "error",
    message: `has a mistake in line ${lineCounter.linePos(offset).line}: ${reason}`,
  });
  const space = NO_BREAK_SPACE.exec(text);
  if (space !== null) return errorAt(space.index, "replace its no-break space (U+00A0)");
  const [problem] = documents.flatMap(({ errors }) => errors);
  if (problem !== undefined) {
    const isStar = /^\*\s*:/.test(text.slice(problem.pos[0]));
    return errorAt(problem.pos[0], isStar ? 'write "*" in quotes' : problem.message);
  }
  const [document, second] = documents.filter(
    ({ contents }) => !isScalar(contents) || contents.value !== "",
  );
  if (second !== undefined) return errorAt(second.range[0], 'remove the "---" between the parts');
  try {
    const maxAliasCount = SECTIONS.length * limitBounds.entriesMax;
    return {
      kind: "rules",
      rules: readRules(document?.toJS({ mapAsMap: true, maxAliasCount })),
    };
  } catch (error) {
    if (error instanceof Mistake) return errorAt(offsetOf(document!, error.path), error.message);
    // The library throws this for an alias without an anchor, and for a bad merge key.
    return { kind: "error", message: `is not valid YAML: ${(error as Error).message}` };
  }
}

function readRules(content: unknown): Rules {
  const sections = entriesOf(content, [], SECTIONS);
  const read = (section: Section) => {
    const entries = entriesOf(sections.get(section), [section]);
    if (entries.size > limitBounds.entriesMax) {
      const reason = `${section} has ${entries.size} entries, but may have ${limitBounds.entriesMax}`;
      throw new Mistake([section], `${reason}: remove some`);
    }
    const rules = new Map<string, Record<string, Limit>>();
    for (const [written, rule] of entries) {
      const name = section === "clients" ? canonicalAddress(written) : written;
      if (rules.has(name))
        throw new Mistake([section, written], `${goQuote(name)} has two entries: remove one`);
      rules.set(name, readRule(rule, [section, written]));
    }
    return rules;
  };
  return { prefixes: read("prefixes"), clients: read("clients") };
}

function readRule(content: unknown, path: readonly [Section, string]): Record<string, Limit> {
  const [section, name] = path;
  const remedy = remedyForName(section, name);
  if (remedy !== undefined)
    throw new Mistake(path, `${goQuote(name)} matches only itself: ${remedy}`);
  const limits = [...entriesOf(content, path, KEYS[section])].map(([key, value]) => {
    const max = readMax(key, value, [...path, key]);
    return [key, { max, refusals: 0, delays: 0 }];
  });
  return Object.fromEntries(limits);
}

/** Spells an IP address as a member names its clients, but without a zone. Other names stay. */
function canonicalAddress(name: string): string {
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(name)) return name.split(".").map(Number).join(".");
  const bare = /^\[?([\da-f:.]+)(%[^\]]+)?\]?$/i.exec(name)?.[1];
  const ipv6 = URL.parse(`http://[${bare}]`)?.hostname.slice(1, -1);
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(ipv6 ?? "");
  if (mapped === null) return ipv6 ?? name;
  const halves = mapped.slice(1).map((half) => Number.parseInt(half, 16));
  return halves.flatMap((half) => [half >> 8, half & 255]).join(".");
}

/** Finds the names that are meant as something else, and would silently limit nothing. */
function remedyForName(section: Section, name: string): string | undefined {
  if (/^[\u2018\u2019\u201c-\u201e]/.test(name)) return "use plain quotes";
  if (section === "prefixes") return name.endsWith("*") ? 'leave out the "*"' : undefined;
  if (/^https?:\/\/[\d[]|^(\d+(\.\d+){3}|\[.*\]):\d+$/.test(name))
    return "write the address without a scheme and a port";
  if (name === OTHER_CLIENTS || !/\*|^[\da-f]*[.:][\da-f.:]*\/\d+$/i.test(name)) return undefined;
  return 'name each client, or write "*" for all others';
}

function readMax(key: string, value: unknown, path: readonly string[]): number {
  const text = typeof value === "string" ? value : "";
  const [isSize, isRate] = [key.includes("bytes"), key.endsWith("-per-second")];
  // Helm writes a million as 1e+06.
  const number = /^\d[\d_]*(\.\d+)?(e\+?\d+)?$/i.test(text) ? +text.replaceAll("_", "") : undefined;
  const max = number ?? (isSize ? parseSize(text) : undefined) ?? Number.NaN;
  const isValid = isRate ? max > 0 && Number.isFinite(max) : Number.isSafeInteger(max);
  if (isValid && (key === "writes-per-second" || !text.includes(".") || /[a-z]/i.test(text)))
    return max;
  const wanted = isSize ? "a size such as 500MB or 2GiB" : "a number such as 1000";
  const remedy = max === 0 ? "leave it out for no limit, or write more than 0" : `write ${wanted}`;
  throw new Mistake(path, `${key} can't be ${shown(value)}: ${remedy}`);
}

const EMPTY: readonly unknown[] = [undefined, null, "", "~", "null"];

/** The entries of a mapping; none if it is empty. @param known the keys that it may have */
function entriesOf(
  content: unknown,
  path: readonly string[],
  known?: readonly string[],
): ReadonlyMap<string, unknown> {
  if (EMPTY.includes(content)) return new Map();
  const wanted =
    known === undefined ? "names, each with its limits" : `the keys ${known.join(", ")}`;
  if (!(content instanceof Map)) {
    const what = path.length === 0 ? "the file" : goQuote(path.at(-1)!);
    throw new Mistake(path, `${what} is ${shown(content)}: write a mapping with ${wanted}`);
  }
  for (const key of content.keys()) {
    if (typeof key === "string" && (known?.includes(key) ?? true)) continue;
    const isDigits = /^\d{3}(?!\d)/.test(key);
    const remedy = isDigits
      ? "write numbers without commas"
      : `check the indentation, and use ${wanted}`;
    throw new Mistake([...path, key], `the key ${shown(key)} is unknown here: ${remedy}`);
  }
  return content;
}

function shown(value: unknown): string {
  if (typeof value === "string") return value === "" ? "empty" : goQuote(value.slice(0, 80));
  return Array.isArray(value) ? "a list" : value instanceof Map ? "a mapping" : "empty";
}

/** Where the last key of `path` stands. Behind an alias, that is the key of the alias. */
function offsetOf(document: Document.Parsed, path: readonly unknown[]): number {
  const { isMap, isScalar } = loadYaml();
  let node = document.contents;
  let offset = node?.range[0] ?? 0;
  for (const name of path) {
    if (!isMap(node)) break;
    const pair = node.items.find(({ key }) => isScalar(key) && key.value === name);
    if (pair === undefined) break;
    [offset, node] = [pair.key.range[0], pair.value];
  }
  return offset;
}
