import type { Bytes } from "../api/bytes.js";
import { plainTextOf } from "./plain-text.js";
import { protobufFields } from "./protobuf-fields.js";

/** Deeper messages stand as bytes. */
const DEPTH_MAX = 24;

/**
 * Outlines a message without its schema: field numbers, strings and nested messages. Bytes that
 * read as text are shown as text, although they could also be a message.
 */
export function protobufOutline(bytes: Bytes, depth = 0): string | undefined {
  const fields = depth < DEPTH_MAX ? protobufFields(bytes) : undefined;
  if (fields === undefined) return undefined;
  const indent = "  ".repeat(depth);
  return fields
    .map(({ number, value }) => {
      if (typeof value === "bigint") return `${indent}${number}: ${value}`;
      const text = plainTextOf(value);
      if (text !== undefined) return `${indent}${number}: ${JSON.stringify(text)}`;
      const inner = protobufOutline(value, depth + 1);
      if (inner !== undefined) return `${indent}${number}:\n${inner}`;
      const hex = [...value].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");
      return `${indent}${number}: <${hex}>`;
    })
    .join("\n");
}
