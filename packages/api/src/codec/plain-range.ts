const KEY_TAG = 0x0a;
const LIMIT_TAG = 0x18;
const SERIALIZABLE_TAG = 0x38;
/** A length or a limit above this takes more than one byte. */
const ONE_BYTE_MAX = 0x7f;
/** Where the key of a plain range begins. */
export const PLAIN_RANGE_KEY_START = 2;

/**
 * Recognises the most frequent request of all, a RangeRequest for one key, as every client encodes
 * it, without decoding it. Kubernetes adds a limit of 1, which means nothing for one key:
 *
 *     0a length key [18 limit] [38 01: serializable]
 *
 * @returns where its key ends, which begins at `PLAIN_RANGE_KEY_START`; 0 for any other message
 */
export function plainRangeKeyEnd(message: Uint8Array): number {
  const length = message.length;
  if (length <= PLAIN_RANGE_KEY_START || message[0] !== KEY_TAG) return 0;
  const keyBytes = message[1]!;
  if (keyBytes === 0 || keyBytes > ONE_BYTE_MAX) return 0;
  const end = PLAIN_RANGE_KEY_START + keyBytes;
  if (length === end) return end;
  let at = end;
  if (message[at] === LIMIT_TAG && message[at + 1]! <= ONE_BYTE_MAX) at += 2;
  if (message[at] === SERIALIZABLE_TAG && message[at + 1] === 1) at += 2;
  return at === length ? end : 0;
}

/** @param keyEnd what `plainRangeKeyEnd` has found */
export function isPlainRangeSerializable(message: Uint8Array, keyEnd: number): boolean {
  return message.length > keyEnd && message[message.length - 2] === SERIALIZABLE_TAG;
}
