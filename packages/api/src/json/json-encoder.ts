import type { DescMessage } from "@bufbuild/protobuf";
import { WireError, WireReader } from "../codec/wire-reader.ts";
import { type FieldShape, type Shape, shapeOf } from "./message-to-json.ts";

export interface JsonEncoderOptions {
  /** Length of the whole encoded message. */
  readonly messageBytes: number;
  /** A nested message above this length is converted field by field instead of being buffered. */
  readonly pieceBytes: number;
}

/** A message whose closing brace has not been written. */
interface OpenMessage {
  readonly shape: Shape;
  /** Its end, as an offset in the outermost message. */
  readonly end: number;
  /** The fields written so far, in order. */
  readonly written: FieldShape[];
}

/** A tag and a varint. */
const FIELD_HEAD_BYTES_MAX = 15;
const LENGTH_DELIMITED = 2;

/**
 * Converts a message to JSON as its bytes arrive, and buffers only one incomplete field. The text
 * is that of `messageToJson`, with the fields in the order of the wire. So the elements of a list
 * must be adjacent and other fields must not repeat, as in the output of protobuf's encoders.
 */
export class JsonEncoder {
  readonly #chunkBytes: number;
  /** Outermost first. */
  readonly #open: OpenMessage[];
  /** Text that the next `push` returns. */
  #json = "{";
  #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Offset of the first buffered byte in the message. */
  #offset = 0;
  /** The next field can't be read until this much is buffered. */
  #neededBytes = 0;

  constructor(desc: DescMessage, { messageBytes, pieceBytes }: JsonEncoderOptions) {
    this.#chunkBytes = pieceBytes;
    this.#open = [{ shape: shapeOf(desc), end: messageBytes, written: [] }];
  }

  /**
   * @param bytes the next bytes of the message, cut anywhere; they must not change afterwards
   * @returns the next part of the text, which may be empty
   * @throws WireError
   */
  push(bytes: Uint8Array): string {
    this.#buffered.push(bytes);
    this.#bufferedBytes += bytes.length;
    if (this.#bufferedBytes < this.#neededBytes) return "";
    const input = this.#buffered.length === 1 ? bytes : Buffer.concat(this.#buffered);
    const reader = new WireReader(input);
    let start = 0;
    while (this.#open.length > 0 && this.#convertField(reader)) start = reader.position;
    this.#buffered = start === input.length ? [] : [input.subarray(start)];
    this.#bufferedBytes = input.length - start;
    this.#offset += start;
    const json = this.#json;
    this.#json = "";
    return json;
  }

  /** Converts a field, or opens or closes a message. @returns false if more bytes are needed */
  #convertField(reader: WireReader): boolean {
    const message = this.#open.at(-1)!;
    const start = reader.position;
    const leftBytes = message.end - this.#offset - start;
    if (leftBytes === 0) {
      this.#json += message.written.at(-1)?.isList ? "]}" : "}";
      this.#open.pop();
      return true;
    }
    this.#neededBytes = Math.min(leftBytes, FIELD_HEAD_BYTES_MAX);
    if (start + this.#neededBytes > reader.end) return false;
    const tag = reader.varint32();
    const valueStart = reader.position;
    let length = 0;
    if ((tag & 7) === LENGTH_DELIMITED) length = reader.int64();
    else reader.skipField(tag);
    const end = reader.position + length;
    if (length < 0 || end - start > leftBytes) {
      throw new WireError(`field at byte ${this.#offset + start} reaches beyond its message's end`);
    }
    const field = message.shape.byNumber.get(tag >>> 3);
    if (field?.message !== undefined && length > this.#chunkBytes) {
      this.#json += `${prefixOf(message, field)}{`;
      this.#open.push({ shape: shapeOf(field.message), end: this.#offset + end, written: [] });
      return true;
    }
    this.#neededBytes = end - start;
    if (end > reader.end) return false;
    if (field !== undefined) {
      reader.position = valueStart;
      const text = field.write(reader, this.#open.length - 1);
      if (text !== field.leftOut) this.#json += prefixOf(message, field) + text;
    }
    reader.position = end;
    return true;
  }
}

/** The text before a value of `field`, which counts as written from now on. */
function prefixOf({ written }: OpenMessage, field: FieldShape): string {
  const last = written.at(-1);
  if (field === last && field.isList) return ",";
  if (written.includes(field)) throw new WireError(`field ${field.key} occurs in two places`);
  written.push(field);
  const separator = last === undefined ? "" : last.isList ? "]," : ",";
  return `${separator}${field.key}${field.isList ? "[" : ""}`;
}

/**
 * Yields the JSON of a whole message lazily, in chunks made from about `pieceBytes` of the message
 * each. A chunk may be empty.
 * @param bytes must not change until the last chunk is consumed
 * @throws WireError, while iterating
 */
export function* messageToJsonPieces(
  desc: DescMessage,
  bytes: Uint8Array,
  pieceBytes: number,
): Generator<string, void, void> {
  const encoder = new JsonEncoder(desc, { messageBytes: bytes.length, pieceBytes });
  for (let at = 0; at === 0 || at < bytes.length; at += pieceBytes) {
    yield encoder.push(bytes.subarray(at, at + pieceBytes));
  }
}
