import { createHash } from "node:crypto";
import { asBuffer } from "@kvorum/base";
import { LMDB_INLINE_KEY_BYTES_MAX as INLINE } from "./limits.ts";

/**
 * LMDB accepts keys of at most 1,978 bytes, but the port allows 32,768. A key longer than 1,024
 * bytes is stored under its head and a hash, and the full key goes before the value:
 *
 *     key up to 1,024 bytes:   key                         -> value
 *     longer:                  head (1,024) | SHA-256 (32) -> key length (4, LE) | key | value
 *
 * This is exact, because the hash has no known collisions and the checksum covers the full key.
 * Heads keep their order. Only keys that share a head are ordered by hash, and a scan sorts such a
 * group in memory. A stored key of more than 1,024 bytes is in the long encoding.
 */
export const HEAD_BYTES = INLINE;

export function isLongKey(key: Uint8Array): boolean {
  return key.length > INLINE;
}

/** The key under which LMDB stores `key`; short keys are returned as they are. */
export function storedKey(key: Uint8Array): Buffer {
  if (key.length <= INLINE) return asBuffer(key);
  return Buffer.concat([key.subarray(0, INLINE), createHash("sha256").update(key).digest()]);
}

/** The head of a long key; of a short key the key itself. */
export function headOf(key: Uint8Array): Buffer {
  return asBuffer(key.length > INLINE ? key.subarray(0, INLINE) : key);
}

/**
 * Where the stored keys begin that can be `key` or above: behind the short key that is its head.
 */
export function firstFrom(key: Uint8Array): Buffer {
  return isLongKey(key) ? Buffer.concat([headOf(key), Buffer.alloc(1)]) : asBuffer(key);
}

/** Just above every stored key with the head of the long `key`. */
export function aboveHead(key: Uint8Array): Buffer {
  return Buffer.concat([key.subarray(0, INLINE), Buffer.alloc(33, 0xff)]);
}

/** The value part of a long record: the full key before the value. */
export function joinLong(key: Uint8Array, value: Uint8Array): Buffer {
  const joined = Buffer.allocUnsafe(4 + key.length + value.length);
  joined.writeUInt32LE(key.length);
  joined.set(key, 4);
  joined.set(value, 4 + key.length);
  return joined;
}

/** Takes the full key and the value apart; the same memory. Undefined when the lengths can't be. */
export function splitLong(
  joined: Uint8Array,
): { readonly key: Uint8Array; readonly value: Uint8Array } | undefined {
  if (joined.length < 4) return undefined;
  const end = 4 + asBuffer(joined).readUInt32LE(0);
  if (end > joined.length) return undefined;
  return { key: joined.subarray(4, end), value: joined.subarray(end) };
}
