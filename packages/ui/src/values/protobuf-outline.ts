import type { Bytes } from "../api/bytes.js";
import { plainTextOf } from "./plain-text.js";
import { type ProtobufField, protobufFields } from "./protobuf-fields.js";

/** The known fields of a message, by number. */
export type Schema = Readonly<Record<number, KnownField>>;

export interface KnownField {
  readonly name: string;
  /** Absent: a string or a number. A time is a google.protobuf.Timestamp. */
  readonly type?: Schema | "bool" | "time";
  /** Absent: the field occurs once. A map has strings for keys and values. */
  readonly repeats?: "list" | "map";
}

/** Deeper messages stand as bytes. */
const DEPTH_MAX = 24;

/** Source: timestamp.proto, whose last year is 9999. */
const SECONDS_MAX = 253_402_300_799n;

/**
 * Outlines a message: known fields by name, all others by number. Bytes of an unknown field that
 * read as text are shown as text, although they could also be a message.
 */
export function protobufOutline(bytes: Bytes, schema: Schema = {}, depth = 0): string | undefined {
  const fields = depth < DEPTH_MAX ? protobufFields(bytes) : undefined;
  if (fields === undefined) return undefined;
  const indent = "  ".repeat(depth);
  return fields
    .flatMap(({ number, value }, i) => {
      const known = schema[number];
      if (known?.repeats === undefined) {
        // Kubernetes stores the fields that are not set, too.
        if (known !== undefined && value === "") return [];
        return `${indent}${known?.name ?? number}:${valueText(value, known?.type, depth)}`;
      }
      const heading = fields[i - 1]?.number === number ? [] : [`${indent}${known.name}:`];
      const entry = known.repeats === "map" ? mapEntryText(value) : undefined;
      const item = entry ?? `- ${valueText(value, known.type, depth + 1).trimStart()}`;
      return [...heading, `${indent}  ${item}`];
    })
    .join("\n");
}

/** What follows a field's colon. A value that doesn't fit its type is shown as if it had none. */
function valueText(value: ProtobufField["value"], type: KnownField["type"], depth: number): string {
  if (typeof value === "bigint") return ` ${type === "bool" && value <= 1n ? value === 1n : value}`;
  const time = type === "time" ? timeText(value) : undefined;
  if (time !== undefined) return ` ${time}`;
  const known = typeof type === "object" ? protobufOutline(value, type, depth + 1) : undefined;
  if (known) return `\n${known}`;
  const text = plainTextOf(value);
  if (text !== undefined) return ` ${JSON.stringify(text)}`;
  const inner = protobufOutline(value, {}, depth + 1);
  if (inner !== undefined) return `\n${inner}`;
  return ` <${[...value].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ")}>`;
}

/** In UTC, as kubectl shows it. Undefined unless the time is in whole seconds. */
function timeText(value: Bytes): string | undefined {
  const [seconds, ...others] = protobufFields(value) ?? [];
  if (seconds?.number !== 1 || others.some((field) => field.value !== 0n)) return undefined;
  if (typeof seconds.value !== "bigint" || seconds.value > SECONDS_MAX) return undefined;
  return new Date(Number(seconds.value) * 1000).toISOString().replace(".000", "");
}

function mapEntryText(entry: ProtobufField["value"]): string | undefined {
  const fields = typeof entry === "string" ? protobufFields(entry) : undefined;
  if (fields?.map(({ number }) => number).join() !== "1,2") return undefined;
  const [key, text] = fields.map(({ value }) =>
    typeof value === "string" ? plainTextOf(value) : undefined,
  );
  if (key === undefined || text === undefined) return undefined;
  return `${/^[\w./-]+$/.test(key) ? key : JSON.stringify(key)}: ${JSON.stringify(text)}`;
}
