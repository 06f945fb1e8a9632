import { type DescEnum, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { InvariantError } from "@kvorum/base";
import { WireError, WireReader } from "../codec/wire-reader.ts";

/**
 * Converts a message to JSON as etcd's gateway does. Fields have the names and order of the .proto
 * file, and defaults are omitted. 64-bit integers are strings, bytes are base64, and enums are
 * names.
 * It works on the wire bytes in one pass, since a response may have megabytes. The library decodes
 * first and makes base64 in JavaScript, which takes many times as long.
 * @param bytes from this server's own encoders, so a non-repeated field occurs at most once
 * @throws WireError
 */
export function messageToJson(desc: DescMessage, bytes: Uint8Array): string {
  return writeMessage(desc, new WireReader(bytes), { end: bytes.length, depth: 0 });
}

/**
 * Messages within one another, far fewer than overflow the stack. Source: a JSON request has at most
 * 1,000 levels, and its response has fewer.
 */
const DEPTH_MAX = 1_000;

function writeMessage(
  desc: DescMessage,
  reader: WireReader,
  { end, depth }: { readonly end: number; readonly depth: number },
): string {
  if (depth > DEPTH_MAX) throw new WireError(`messages are nested more than ${DEPTH_MAX} deep`);
  const { fields, byNumber } = shapeOf(desc);
  const texts: (string | undefined)[] = new Array(fields.length);
  while (reader.position < end) {
    const tag = reader.varint32();
    const field = byNumber.get(tag >>> 3);
    if (field === undefined) {
      reader.skipField(tag);
      continue;
    }
    const { index, isList, leftOut } = field;
    const text = field.write(reader, depth);
    const before = texts[index];
    if (isList && before !== undefined) texts[index] = `${before},${text}`;
    else if (text !== leftOut) texts[index] = text;
  }
  let json = "";
  for (const { index, key, isList } of fields) {
    const text = texts[index];
    if (text === undefined) continue;
    json += json === "" ? key : `,${key}`;
    json += isList ? `[${text}]` : text;
  }
  return `{${json}}`;
}

export interface FieldShape {
  readonly index: number;
  /** The name in quotation marks, and a colon. */
  readonly key: string;
  readonly isList: boolean;
  /** The type of its values, if they are messages. */
  readonly message: DescMessage | undefined;
  /** The text of the default, where it is not written. */
  readonly leftOut: string | undefined;
  /**
   * Reads the value that follows the field's tag, and returns its JSON.
   * @param depth how many messages enclose the one that has the field
   */
  readonly write: (reader: WireReader, depth: number) => string;
}

export interface Shape {
  readonly fields: readonly FieldShape[];
  readonly byNumber: ReadonlyMap<number, FieldShape>;
}

const shapes = new WeakMap<DescMessage, Shape>();

export function shapeOf(desc: DescMessage): Shape {
  let shape = shapes.get(desc);
  if (shape === undefined) {
    const fields = desc.fields.map(fieldShapeOf);
    shape = {
      fields,
      byNumber: new Map(fields.map((field, i) => [desc.fields[i]!.number, field])),
    };
    shapes.set(desc, shape);
  }
  return shape;
}

function fieldShapeOf(field: DescField, index: number): FieldShape {
  const isList = field.fieldKind === "list";
  const key = `${JSON.stringify(field.name)}:`;
  const { message, scalar } = field;
  if (message !== undefined) {
    const write = (reader: WireReader, depth: number) =>
      writeMessage(message, reader, { end: reader.delimited(), depth: depth + 1 });
    return { index, key, isList, message, leftOut: undefined, write };
  }
  const writer = field.enum === undefined ? SCALARS[scalar ?? 0] : enumWriter(field.enum);
  if (writer === undefined) {
    throw new InvariantError(`the schema's answers have no field such as ${field}`);
  }
  const write = isList && !writer.isDelimited ? packed(writer.write) : writer.write;
  return {
    index,
    key,
    isList,
    message,
    write,
    leftOut: isList ? "" : field.oneof !== undefined ? undefined : writer.default,
  };
}

/** A list of numbers, which proto3 encodes as one field. An empty one has the text "". */
function packed(write: ScalarWriter["write"]): ScalarWriter["write"] {
  return (reader) => {
    const texts: string[] = [];
    for (const end = reader.delimited(); reader.position < end;) texts.push(write(reader));
    return texts.join(",");
  };
}

interface ScalarWriter {
  readonly write: (reader: WireReader) => string;
  /** The text of the default. */
  readonly default: string;
  /** The value is a length and bytes; lists of such values are never packed. */
  readonly isDelimited?: boolean;
}

const SCALARS: Readonly<Record<number, ScalarWriter>> = {
  [ScalarType.BOOL]: { write: (reader) => String(reader.bool()), default: "false" },
  [ScalarType.INT32]: { write: (reader) => String(reader.varint32() | 0), default: "0" },
  [ScalarType.UINT32]: { write: (reader) => String(reader.varint32()), default: "0" },
  [ScalarType.INT64]: { write: (reader) => `"${integer(reader, false)}"`, default: '"0"' },
  [ScalarType.UINT64]: { write: (reader) => `"${integer(reader, true)}"`, default: '"0"' },
  [ScalarType.STRING]: {
    write: (reader) => JSON.stringify(reader.utf8()),
    default: '""',
    isDelimited: true,
  },
  [ScalarType.BYTES]: {
    write: (reader) => `"${reader.bytes().toString("base64")}"`,
    default: '""',
    isDelimited: true,
  },
};

/** Returns a number if the value fits into one, as most do: that is faster than a bigint. */
function integer(reader: WireReader, isUnsigned: boolean): number | bigint {
  const { position } = reader;
  const value = reader.int64();
  if (Math.abs(value) < Number.MAX_SAFE_INTEGER && (value >= 0 || !isUnsigned)) return value;
  reader.position = position;
  const whole = reader.bigint64();
  return isUnsigned ? BigInt.asUintN(64, whole) : whole;
}

function enumWriter(desc: DescEnum): ScalarWriter {
  const names = new Map(desc.values.map(({ number, name }) => [number, JSON.stringify(name)]));
  return {
    write: (reader) => {
      const value = reader.varint32() | 0;
      return names.get(value) ?? String(value);
    },
    default: names.get(0) ?? "0",
  };
}
