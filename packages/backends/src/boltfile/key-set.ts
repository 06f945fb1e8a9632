import { createHash } from "node:crypto";
import { bytesToLatin1 } from "@kvorum/base";

/** A longer key is kept as its digest: the bytes of all keys might not fit into the heap. */
const KEPT_BYTES_MAX = 256;

/** A set of keys in several parts, because one JavaScript `Set` ends at 2^24 entries. */
export class KeySet {
  readonly #parts = Array.from({ length: 64 }, () => new Set<string>());

  get size(): number {
    return this.#parts.reduce((sum, part) => sum + part.size, 0);
  }

  add(key: Uint8Array): void {
    const text = textOf(key);
    this.#part(text).add(text);
  }

  delete(key: Uint8Array): void {
    const text = textOf(key);
    this.#part(text).delete(text);
  }

  #part(text: string): Set<string> {
    // All characters count: the keys of a store may all end alike.
    let sum = 0;
    for (let i = 0; i < text.length; i++) sum = (Math.imul(sum, 31) + text.charCodeAt(i)) | 0;
    return this.#parts[sum & 63]!;
  }
}

function textOf(key: Uint8Array): string {
  if (key.length <= KEPT_BYTES_MAX) return bytesToLatin1(key);
  // No key has this character: keys have one character a byte.
  return `\u0100${createHash("sha256").update(key).digest("base64")}`;
}
