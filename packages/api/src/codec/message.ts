import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { messageOf } from "@kvorum/base";
import { strictText, strictUtf8 } from "./strict-utf8.js";
import { WireError } from "./wire-reader.js";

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
