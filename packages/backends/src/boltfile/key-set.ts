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
    this.#parts[partOf(text)]!.add(text);
  }

  delete(key: Uint8Array): void {
    const text = textOf(key);
    this.#parts[partOf(text)]!.delete(text);
  }
}

/** The same with a number for each key. */
export class KeyMap {
  readonly #parts = Array.from({ length: 64 }, () => new Map<string, number>());

  get size(): number {
    return this.#parts.reduce((sum, part) => sum + part.size, 0);
  }

  get(key: Uint8Array): number | undefined {
    const text = textOf(key);
    return this.#parts[partOf(text)]!.get(text);
  }

  set(key: Uint8Array, value: number): void {
    const text = textOf(key);
    this.#parts[partOf(text)]!.set(text, value);
  }

  delete(key: Uint8Array): void {
    const text = textOf(key);
    this.#parts[partOf(text)]!.delete(text);
  }
}

function partOf(text: string): number {
  // All characters count: the keys of a store may all end alike.
  let sum = 0;
  for (let i = 0; i < text.length; i++) sum = (Math.imul(sum, 31) + text.charCodeAt(i)) | 0;
  return sum & 63;
}

function textOf(key: Uint8Array): string {
  if (key.length <= KEPT_BYTES_MAX) return bytesToLatin1(key);
  // No key has this character: keys have one character a byte.
  return `\u0100${createHash("sha256").update(key).digest("base64")}`;
}
