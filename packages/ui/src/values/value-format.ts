import type { Bytes } from "../api/bytes.ts";
import { hexDump } from "./hex-dump.ts";
import { type JsonPiece, jsonPieces } from "./json-pieces.ts";
import { type KubernetesObject, kubernetesObjectOf } from "./kubernetes-object.ts";
import {
  jsonObjectText,
  type KubernetesSchema,
  type KubernetesText,
  protobufObjectText,
} from "./kubernetes-text.ts";
import { plainTextOf } from "./plain-text.ts";

/** A display format for a value. */
export type ValueFormatName = "object" | "json" | "yaml" | "text" | "hex";

export const FORM_LABELS: Readonly<Record<ValueFormatName, string>> = {
  object: "Kubernetes",
  json: "JSON",
  yaml: "YAML",
  text: "Text",
  hex: "Hex",
};

/** The formats in which a value can be shown, the most informative first. */
export interface ValueFormats {
  readonly names: readonly ValueFormatName[];
  readonly text: string | undefined;
  readonly json: readonly JsonPiece[] | undefined;
  readonly object: KubernetesObject | undefined;
}

/** Above this many bytes a value is shown as text alone: everything else would take a second. */
const PARSED_BYTES_MAX = 1024 * 1024;

export function formsOf(value: Bytes): ValueFormats {
  const text = plainTextOf(value);
  if (value.length > PARSED_BYTES_MAX) {
    const names: ValueFormatName[] = text === undefined ? ["hex"] : ["text", "hex"];
    return { names, text, json: undefined, object: undefined };
  }
  const object = kubernetesObjectOf(value);
  // A number or a word alone is JSON, too, but reads better as it is.
  const isStructure = text !== undefined && /^\s*[[{]/.test(text);
  const json = isStructure ? jsonPieces(text) : undefined;
  const isYaml = json !== undefined || (text !== undefined && looksLikeYaml(text));
  const names: ValueFormatName[] = [];
  if (object !== undefined) names.push("object");
  if (json !== undefined) names.push("json");
  if (isYaml) names.push("yaml");
  if (text !== undefined) names.push("text");
  names.push("hex");
  return { names, text, json, object };
}

/** A mapping or a list of several lines, or one that says what it is. */
function looksLikeYaml(text: string): boolean {
  const lines = text.split("\n", 40).filter((line) => !/^\s*(#|$)/.test(line));
  if (lines[0] === "---") return lines.length > 1;
  const isEntry = (line: string) => /^\s*(- |["']?[\w./-]+["']?:(\s|$))/.test(line);
  return lines.length > 1 && isEntry(lines[0]!) && lines.filter(isEntry).length * 2 > lines.length;
}

export interface ComparableText {
  readonly text: string;
  readonly isJson: boolean;
}

/** The value as lines to compare with another one's. */
export function comparableText(
  value: Bytes,
  schema: KubernetesSchema,
): ComparableText & KubernetesText {
  const { text, json, object } = formsOf(value);
  if (object?.protobuf !== undefined) {
    return { ...protobufObjectText(object, schema, "paths"), isJson: false };
  }
  if (json === undefined) return { text: text ?? hexDump(value), managedFields: "", isJson: false };
  const formatted = json.map((piece) => piece.text).join("");
  const lines = object ? jsonObjectText(formatted) : { text: formatted, managedFields: "" };
  return { ...lines, isJson: true };
}
