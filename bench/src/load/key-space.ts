import type { Prng } from "@kvorum/base";
import { type Distribution, type Picker, pickerOf } from "./distributions.ts";

/** Digits of a key's number; enough for any key space, few enough for the shortest keys. */
const DIGITS = 10;
export const KEY_BYTES_MIN = DIGITS;

/**
 * `count` keys of `keyBytes` each: letters, then the number in decimal with leading zeros, so that
 * the order of the numbers is the order of the keys and a range of `n` of them has known bounds.
 */
export class KeySpace {
  /** Inserts raise it. */
  count: number;
  readonly keyBytes: number;
  readonly #prefix: Buffer;
  readonly #picker: Picker;

  constructor(options: {
    readonly count: number;
    readonly keyBytes: number;
    readonly distribution?: Distribution | undefined;
    /** Cut or repeated to fill up the key. */
    readonly prefix?: string;
  }) {
    this.count = options.count;
    this.keyBytes = options.keyBytes;
    this.#picker = pickerOf(options.distribution, options.count);
    const length = Math.max(0, options.keyBytes - DIGITS);
    this.#prefix = Buffer.alloc(length, options.prefix ?? "key/");
  }

  /** The number of the key to use next, or of the first of `span` neighbouring keys. */
  pick(prng: Prng, span = 1): number {
    return this.#picker(prng, this.count, span);
  }

  /** Writes key `number` at `at`; returns the offset behind it. `count` is the bound behind all. */
  write(into: Buffer, at: number, number: number): number {
    const prefix = this.#prefix;
    for (let i = 0; i < prefix.length; i++) into[at + i] = prefix[i]!;
    const end = at + this.keyBytes;
    let rest = number;
    for (let i = end - 1; i >= at + prefix.length; i--) {
      const tenth = (rest / 10) | 0;
      into[i] = 0x30 + rest - tenth * 10;
      rest = tenth;
    }
    return end;
  }

  key(number: number): Buffer {
    const key = Buffer.alloc(this.keyBytes);
    this.write(key, 0, number);
    return key;
  }
}
