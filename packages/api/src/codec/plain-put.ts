const KEY_TAG = 0x0a;
const VALUE_TAG = 0x12;

/**
 * Recognises a PutRequest with only a key and a value, in the encoding that every client uses,
 * without decoding it:
 *
 *     0a length key 12 length value
 *
 * @returns the size of key and value together; 0 for any other message
 */
export function plainPutBytes(message: Uint8Array): number {
  if (message[0] !== KEY_TAG) return 0;
  const keyEnd = fieldEnd(message, 0);
  if (keyEnd < 0 || message[keyEnd] !== VALUE_TAG) return 0;
  if (fieldEnd(message, keyEnd) !== message.length) return 0;
  return keyEnd - fieldStart(message, 0) + message.length - fieldStart(message, keyEnd);
}

/**
 * Finds the end of the length-delimited field (tag, length, content) whose one-byte tag is at `at`.
 * @returns -1 if the field is empty, extends past the message, or its length is not a minimal
 *   varint of one or two bytes
 */
function fieldEnd(message: Uint8Array, at: number): number {
  if (at + 2 >= message.length) return -1;
  let length = message[at + 1]!;
  let start = at + 2;
  if (length >= 0x80) {
    const high = message[start++]!;
    if (high === 0 || high >= 0x80) return -1;
    length = (length & 0x7f) | (high << 7);
  }
  return length === 0 || start + length > message.length ? -1 : start + length;
}

/** Where the content of a field begins for which `fieldEnd` found an end. */
function fieldStart(message: Uint8Array, at: number): number {
  return message[at + 1]! < 0x80 ? at + 2 : at + 3;
}
