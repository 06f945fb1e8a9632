import { type Bytes, textOf } from "../api/bytes.ts";
import { hexOfBytes } from "./hex-text.ts";
import { plainTextOf } from "./plain-text.ts";
import { type ProtobufField, protobufFields } from "./protobuf-fields.ts";

/** The fields of each message, by the message's name and the field's number. */
export type Messages = Readonly<Record<string, Readonly<Record<number, KnownField>>>>;

/**
 * The type is a message's name, or "string", "bytes", "bool", "int", "time", "intOrString" or
 * "wrapped": a message whose only field is text. For a map it is the type of the values.
 */
type KnownField = readonly [name: string, type: string, repeats?: "list" | "map"];

export interface TreeNode {
  /** The name or number of a field, or the key in a map; in a list, the index. */
  readonly name: string | number;
  /** One value as text, or what a message, list or map holds. */
  readonly value: string | readonly TreeNode[];
  /** Kubernetes stores the fields that are not set, too, as an empty string or time. */
  readonly isBlank?: boolean;
}

interface Context {
  readonly messages: Messages;
  /** Undefined for a field that the schema doesn't have. */
  readonly type: string | undefined;
  readonly depth: number;
}

/** Deeper messages stand as bytes. */
const DEPTH_MAX = 24;

/** Source: timestamp.proto, whose last year is 9999. */
const SECONDS_MAX = 253_402_300_799n;

/**
 * Decodes a message: known fields by name, all others by number. Bytes of an unknown field that
 * read as text are shown as text, although they could also be a message.
 * @returns undefined if the bytes are not a message
 */
export function protobufTree(bytes: Bytes, context: Context): TreeNode[] | undefined {
  const { messages, type = "", depth } = context;
  const fields = depth < DEPTH_MAX ? protobufFields(bytes) : undefined;
  if (fields === undefined) return undefined;
  const nodes: TreeNode[] = [];
  const repeated = new Map<number, TreeNode[]>();
  for (const { number, value } of fields) {
    const [name = String(number), fieldType, repeats] = messages[type]?.[number] ?? [];
    const inner = { messages, type: fieldType, depth: depth + 1 };
    if (repeats === undefined) {
      const isBlank = value === "" && (fieldType === "string" || fieldType === "time");
      nodes.push({ name, value: decoded(value, inner), isBlank });
      continue;
    }
    const items = repeated.get(number) ?? [];
    if (items.length === 0) nodes.push({ name, value: items });
    repeated.set(number, items);
    const item = repeats === "list" ? undefined : mapEntryOf(value, inner);
    const itemContext = repeats === "list" ? inner : { ...inner, type: undefined };
    items.push(item ?? { name: items.length, value: decoded(value, itemContext) });
  }
  return nodes;
}

/** A value that doesn't fit its type is shown as if it had none. */
function decoded(value: ProtobufField["value"], context: Context): TreeNode["value"] {
  const { type, messages } = context;
  if (typeof value === "bigint") {
    if (type === "bool" && value <= 1n) return String(value === 1n);
    return String(type === "int" ? BigInt.asIntN(64, value) : value);
  }
  const isMessage = type !== undefined && messages[type] !== undefined;
  const known = isMessage ? protobufTree(value, context) : scalarText(value, context);
  if (known !== undefined) return known;
  const text = type === "string" ? textOf(value) : plainTextOf(value);
  if (text !== undefined) return JSON.stringify(text);
  const isBytes = type === "string" || type === "bytes";
  const inner = isBytes ? undefined : protobufTree(value, { ...context, type: undefined });
  return inner ?? hexText(value);
}

export function hexText(bytes: Bytes): string {
  return `<${hexOfBytes(bytes).replaceAll("\n", " ")}>`;
}

/** Decodes the messages that Kubernetes shows as one value. */
function scalarText(bytes: Bytes, context: Context): TreeNode["value"] | undefined {
  const { type } = context;
  if (type !== "time" && type !== "wrapped" && type !== "intOrString") return undefined;
  const fields = protobufFields(bytes) ?? [];
  const numbers = fields.map(({ number }) => number).join();
  const [first, second, third] = fields.map(({ value }) => value);
  if (type === "time") return /^1(,2)?$/.test(numbers) ? timeText(first!, second) : undefined;
  if (type === "wrapped") {
    return numbers === "1" ? decoded(first!, { ...context, type: "bytes" }) : undefined;
  }
  // The first field says which of the other two counts.
  if (numbers !== "1,2,3") return undefined;
  if (first === 0n && third === "") return decoded(second!, { ...context, type: "int" });
  return first === 1n && second === 0n
    ? decoded(third!, { ...context, type: "string" })
    : undefined;
}

/** In UTC, as kubectl shows it. */
function timeText(seconds: Bytes | bigint, nanos: Bytes | bigint = 0n): string | undefined {
  if (typeof seconds !== "bigint" || typeof nanos !== "bigint") return undefined;
  if (seconds > SECONDS_MAX || nanos >= 1_000_000_000n) return undefined;
  const fraction = nanos === 0n ? "" : `.${String(nanos).padStart(9, "0").replace(/000$/, "")}`;
  return new Date(Number(seconds) * 1000).toISOString().replace(".000", fraction);
}

function mapEntryOf(entry: ProtobufField["value"], context: Context): TreeNode | undefined {
  const fields = typeof entry === "string" ? protobufFields(entry) : undefined;
  // An entry whose bytes are nil has no second field.
  if (!/^1(,2)?$/.test(fields?.map(({ number }) => number).join() ?? "")) return undefined;
  const [key, value = ""] = fields!.map((field) => field.value);
  const name = typeof key === "string" ? textOf(key) : undefined;
  return name === undefined ? undefined : { name, value: decoded(value, context) };
}
