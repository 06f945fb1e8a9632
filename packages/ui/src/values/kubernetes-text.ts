import type { KubernetesObject } from "./kubernetes-object.ts";
import { hexText, type Messages, protobufTree, type TreeNode } from "./protobuf-tree.ts";

/** What scripts/generate-kubernetes.mjs takes from Kubernetes' .proto files. */
export interface KubernetesSchema {
  /** The name of each built-in kind's message, by API version and kind. */
  readonly kinds: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly messages: Messages;
}

/** An object as lines of text. Its managed fields, which change with most writes, stand apart. */
export interface KubernetesText {
  readonly text: string;
  /** Empty if it has none. */
  readonly managedFields: string;
}

/**
 * The layout "outline" is indented like YAML. "paths" is for comparing: each line names its field in
 * full, and blank fields are kept, since a few of them differ from absent ones.
 */
export function protobufObjectText(
  { apiVersion, kind, protobuf = "" }: KubernetesObject,
  schema: KubernetesSchema,
  layout: "outline" | "paths",
): KubernetesText {
  const kinds = Object.hasOwn(schema.kinds, apiVersion) ? schema.kinds[apiVersion]! : {};
  // A kind that the schema lacks still begins with the metadata.
  const messages = { ...schema.messages, unknown: { 1: ["metadata", "ObjectMeta"] } } as const;
  const type = Object.hasOwn(kinds, kind) ? kinds[kind] : "unknown";
  const managed: TreeNode[] = [];
  const tree = protobufTree(protobuf, { messages, type, depth: 0 });
  const nodes = (tree ?? [{ name: "undecodable", value: hexText(protobuf) }]).map((node) => {
    if (node.name !== "metadata" || typeof node.value === "string") return node;
    managed.push(...node.value.filter(({ name }) => name === "managedFields"));
    return { ...node, value: node.value.filter(({ name }) => name !== "managedFields") };
  });
  const head = Object.entries({ apiVersion, kind }).map(([name, text]) => ({
    name,
    value: JSON.stringify(text),
  }));
  const linesOf = layout === "paths" ? pathsOf : outlineOf;
  return {
    text: linesOf([...head, ...nodes]).join("\n"),
    managedFields: linesOf(managed).join("\n"),
  };
}

/** @param json an object as `jsonPieces` formats it, where the indentation gives the depth */
export function jsonObjectText(json: string): KubernetesText {
  let managedFields = "";
  const text = json.replace(/\n {2}"metadata": \{\n.*?\n {2}\}/s, (metadata) =>
    metadata
      .replace(/\n {4}"managedFields": (\[\n.*?\n {4}\]),?/s, (_, list: string) => {
        managedFields = list.replaceAll("\n    ", "\n");
        return "";
      })
      .replace(/,(\n {2}\})$/, "$1"),
  );
  return { text, managedFields };
}

function outlineOf(nodes: readonly TreeNode[]): string[] {
  return nodes.flatMap(({ name, value, isBlank }) => {
    if (isBlank) return [];
    const inner = typeof value === "string" ? [value] : outlineOf(value);
    const [first = "{}", ...others] = inner;
    const indented = (line: string) => `  ${line}`;
    if (typeof name === "number") return [`- ${first}`, ...others.map(indented)];
    const label = /^[\w./-]+$/.test(name) ? name : JSON.stringify(name);
    const isOneLine = typeof value === "string" || inner.length === 0;
    return isOneLine ? [`${label}: ${first}`] : [`${label}:`, ...inner.map(indented)];
  });
}

function pathsOf(nodes: readonly TreeNode[], parent = ""): string[] {
  return nodes.flatMap(({ name, value }) => {
    const isWord = typeof name === "string" && /^[\w-]+$/.test(name);
    const path = parent + (isWord ? `${parent && "."}${name}` : `[${JSON.stringify(name)}]`);
    if (typeof value === "string") return `${path}: ${value}`;
    return value.length === 0 ? `${path}: {}` : pathsOf(value, path);
  });
}
