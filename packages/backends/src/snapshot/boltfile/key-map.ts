import { createHash } from "node:crypto";

/** A longer key is kept as its digest: the bytes of all keys might not fit into the heap. */
const KEPT_BYTES_MAX = 256;

/** Source: a JavaScript `Map` holds at most 2^24 entries, and counts deleted ones for a while. */
const PART_KEYS_MAX = 2 ** 23;

/** A number for each key, for more keys than one `Map` holds. A key is given by its `keyText`. */
export class KeyMap {
  /** A key is in one of them. New keys go into the last. */
  readonly #parts = [new Map<string, number>()];
  readonly #partKeysMax: number;

  constructor(partKeysMax = PART_KEYS_MAX) {
    this.#partKeysMax = partKeysMax;
  }

  get size(): number {
    return this.#parts.reduce((sum, part) => sum + part.size, 0);
  }

  get(key: string): number | undefined {
    return this.#partOf(key).get(key);
  }

  set(key: string, value: number): void {
    this.#partOf(key).set(key, value);
    if (this.#parts.at(-1)!.size >= this.#partKeysMax) this.#parts.push(new Map());
  }

  delete(key: string): void {
    this.#partOf(key).delete(key);
  }

  #partOf(key: string): Map<string, number> {
    const parts = this.#parts;
    let i = 0;
    while (i < parts.length - 1 && !parts[i]!.has(key)) i++;
    return parts[i]!;
  }
}

/** The text that stands for the key at `[start, end)` in a `KeyMap`. */
export function keyText(bytes: Buffer, start: number, end: number): string {
  if (end - start <= KEPT_BYTES_MAX) return bytes.latin1Slice(start, end);
  // No key has this character: keys have one character a byte.
  return `\u0100${createHash("sha256").update(bytes.subarray(start, end)).digest("base64")}`;
}
