import { isUtf8 } from "node:buffer";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { messageOf, utf8, utf8Text } from "@kvorum/base";
import { WireError } from "./wire-reader.ts";

/** The part of a generated message type that reads it. */
export interface DecodableType<Message> {
  decode(input: BinaryReader): Message;
}

/** The part of a generated message type that writes it. */
export interface EncodableType<Message> {
  encode(message: Message, writer: BinaryWriter): BinaryWriter;
}

/**
 * Decodes a message from outside with its generated decoder. Strings must be valid UTF-8. Log
 * entries and peer messages use the bare decoder, which replaces invalid bytes, because older etcd
 * members accepted them.
 * @throws WireError if the bytes are not such a message, whatever the decoder throws
 */
export function decodeMessage<Message>(type: DecodableType<Message>, bytes: Uint8Array): Message {
  try {
    return type.decode(new BinaryReader(bytes, strictText));
  } catch (cause) {
    throw new WireError(messageOf(cause), { cause });
  }
}

/** The counterpart of `decodeMessage`. @throws Error for a text with half a surrogate pair */
export function encodeMessage<Message>(type: EncodableType<Message>, message: Message): Uint8Array {
  return type.encode(message, new BinaryWriter(strictUtf8)).finish();
}

/** Go's words, which clients of etcd see. */
const NO_UTF8 = "string field contains invalid UTF-8";

/**
 * Go's protobuf accepts only valid UTF-8 in strings. Replacing invalid bytes, as JavaScript does,
 * could turn two different user names into the same one.
 * @throws Error for invalid UTF-8
 */
function strictText(bytes: Uint8Array): string {
  if (!isUtf8(bytes)) throw new Error(NO_UTF8);
  return utf8Text(bytes);
}

/** @throws Error for a lone surrogate, which UTF-8 can't encode */
function strictUtf8(text: string): Uint8Array {
  if (!text.isWellFormed()) throw new Error(NO_UTF8);
  return utf8(text);
}
