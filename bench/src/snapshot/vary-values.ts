import type { Prng } from "@kvorum/base";

/**
 * Makes copies of values differ as the objects of a larger cluster would. What many values share,
 * such as field names, stays. The rest, such as names and ids, goes through a substitution of bytes.
 * So a copy compresses as well as its original, but no better beside the other copies.
 */

/** Text of this length is shared if it occurs in this many values: more than most sets of replicas. */
const SHARED = { bytes: 8, values: 16 };
const HASH_BITS = 22;

/** For each value, the offsets of the bytes that are part of no shared text. */
export function ownBytesOf(values: readonly Uint8Array[]): Uint32Array[] {
  const [counts, countedIn] = [new Uint32Array(2 ** HASH_BITS), new Uint32Array(2 ** HASH_BITS)];
  const hashes = values.map(hashesOf);
  for (const [i, ofValue] of hashes.entries()) {
    for (const hash of ofValue) {
      if (countedIn[hash] !== i + 1) counts[hash]!++;
      countedIn[hash] = i + 1;
    }
  }
  return hashes.map((ofValue, i) => {
    const own: number[] = [];
    for (let at = 0, sharedEnd = 0; at < values[i]!.length; at++) {
      const isShared = at < ofValue.length && counts[ofValue[at]!]! >= SHARED.values;
      if (isShared) sharedEnd = at + SHARED.bytes;
      if (at >= sharedEnd) own.push(at);
    }
    return Uint32Array.from(own);
  });
}

/** A hash of the `SHARED.bytes` at each offset. */
function hashesOf(value: Uint8Array): Uint32Array {
  const view = new DataView(value.buffer, value.byteOffset, value.length);
  return new Uint32Array(Math.max(0, value.length - SHARED.bytes + 1)).map((_, at) => {
    const mixed = Math.imul(view.getInt32(at), 0x85ebca6b) ^ view.getInt32(at + 4);
    return Math.imul(mixed ^ (mixed >>> 15), 0x9e3779b1) >>> (32 - HASH_BITS);
  });
}

/** Bytes are swapped only within these classes, so that hexadecimal and base64 keep their entropy. */
const CLASSES = [/[\da-f]/, /[g-z]/, /[A-Z]/, /[^\da-zA-Z]/].map((pattern) =>
  [...new Array(256).keys()].filter((byte) => pattern.test(String.fromCharCode(byte))),
);

/** A random permutation of the bytes within each class, by Fisher and Yates. */
export function substitution(prng: Prng): Uint8Array {
  const table = new Uint8Array(256);
  for (const bytes of CLASSES) {
    for (const [i, byte] of bytes.entries()) {
      const other = bytes[prng.below(i + 1)]!;
      table[byte] = table[other]!;
      table[other] = byte;
    }
  }
  return table;
}

export function varied(value: Uint8Array, offsets: Uint32Array, table: Uint8Array): Buffer {
  const copy = Buffer.from(value);
  for (let i = 0; i < offsets.length; i++) copy[offsets[i]!] = table[copy[offsets[i]!]!]!;
  return copy;
}
