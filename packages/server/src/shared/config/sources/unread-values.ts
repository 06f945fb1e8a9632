import type { Document } from "yaml";

/** The library, which its caller loads on demand. */
type Yaml = typeof import("yaml");

/** A key that means nothing, with all that stands under it. */
export interface UnknownKey {
  /** From the top level down. */
  readonly keys: readonly string[];
  readonly value: unknown;
}

/** A value in the configuration file that no flag may have got. */
export interface UnreadValue {
  readonly keys: readonly string[];
  /** As on the command line. */
  readonly text: string;
  /** Continues "it". */
  readonly reason: string;
}

/** An alias can make a cycle; no setting is nested this deeply. */
const DEPTH_MAX = 8;

/**
 * The values of a configuration file under unknown or repeated keys, and in later YAML documents.
 * Of a repeated key, the value that counts is among them.
 */
export function unreadValues(
  yaml: Yaml,
  text: string,
  unknown: readonly UnknownKey[],
): UnreadValue[] {
  const options = { version: "1.1", uniqueKeys: false, logLevel: "error" } as const;
  const [first, ...later] = yaml.parseAllDocuments(text, options);
  if (first === undefined) return [];
  const { repeated, templates } = survey(yaml, first);
  return [
    ...unknown
      .filter(({ keys }) => !templates.has(keys.join(".")))
      .flatMap((each) => leavesOf(each, "is unknown there")),
    ...repeated.flatMap((each) => leavesOf(each, "is written twice")),
    ...later
      .map((document) => ({ keys: [], value: plainValue(yaml, document.contents, document) }))
      .flatMap((each) => leavesOf(each, 'stands behind "---"')),
  ];
}

/** Finds the repeated keys, and the top-level keys that hold an anchor for use elsewhere. */
function survey(yaml: Yaml, document: Document) {
  const keysOf = (path: readonly unknown[]) =>
    path.filter((node) => yaml.isPair(node)).map(({ key }) => String(key));
  const repeated: UnknownKey[] = [];
  const holders = new Map<string, string | undefined>();
  const templates = new Set<string | undefined>();
  yaml.visit(document, (_key, node, path) => {
    if (yaml.isAlias(node)) templates.add(holders.get(node.source));
    else if (yaml.isNode(node) && node.anchor) holders.set(node.anchor, keysOf(path)[0]);
    if (!yaml.isMap(node)) return;
    // Keys are read without regard to case.
    const names = node.items.map(({ key }) => String(key).toLowerCase());
    for (const [i, { key, value }] of node.items.entries()) {
      const name = names[i]!;
      if (name.includes("<<") || names.indexOf(name) === names.lastIndexOf(name)) continue;
      const keys = [...keysOf(path), String(key)];
      repeated.push({ keys, value: plainValue(yaml, value, document) });
    }
  });
  return { repeated, templates };
}

/** The node's value; undefined if it has an alias without an anchor, or too many aliases. */
function plainValue(yaml: Yaml, node: unknown, document: Document): unknown {
  try {
    return yaml.isNode(node) ? node.toJS(document) : undefined;
  } catch (error) {
    if (error instanceof ReferenceError) return undefined;
    throw error;
  }
}

function leavesOf({ keys, value }: UnknownKey, reason: string): UnreadValue[] {
  if (value === undefined || value === null || keys.length > DEPTH_MAX) return [];
  const isText = (one: unknown) => typeof one !== "object";
  if (isText(value) || (Array.isArray(value) && value.every(isText))) {
    return [{ keys, text: String(value), reason }];
  }
  return Object.entries(value).flatMap(([key, inner]) =>
    leavesOf({ keys: [...keys, key], value: inner }, reason),
  );
}
