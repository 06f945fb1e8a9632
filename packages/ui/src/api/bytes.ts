/**
 * A key or value as a string with one character per byte, U+0000 to U+00FF. It can be compared,
 * sliced and used as a map key like the bytes themselves. Only `textOf` turns it into readable
 * text.
 */
export type Bytes = string;

export function bytesFromBase64(base64: string | undefined): Bytes {
  return base64 === undefined ? "" : atob(base64);
}

export function bytesToBase64(bytes: Bytes): string {
  return btoa(bytes);
}

const encoder = new TextEncoder();

export function bytesOfText(text: string): Bytes {
  return binaryOf(encoder.encode(text));
}

const CHUNK_BYTES = 8_192;

/** In pieces, because a function takes only so many arguments. */
export function binaryOf(array: Uint8Array): Bytes {
  let binary = "";
  for (let at = 0; at < array.length; at += CHUNK_BYTES) {
    binary += String.fromCharCode(...array.subarray(at, at + CHUNK_BYTES));
  }
  return binary;
}

export function arrayOfBytes(bytes: Bytes): Uint8Array<ArrayBuffer> {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
}

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** @returns undefined for bytes that are not UTF-8 */
export function textOf(bytes: Bytes): string | undefined {
  try {
    return strict.decode(arrayOfBytes(bytes));
  } catch {
    return undefined;
  }
}

/** The end of the range of all keys that begin with `prefix`. "\0" is etcd's word for no end. */
export function prefixEnd(prefix: Bytes): Bytes {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return NO_END;
}

/** As the end of a range: all keys from its start on. */
export const NO_END: Bytes = "\0";

/** The first key that a range from `prefix` on can hold; a key has at least one byte. */
export function firstKeyFrom(prefix: Bytes): Bytes {
  return prefix === "" ? "\0" : prefix;
}
