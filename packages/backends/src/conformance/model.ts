import { bytesToLatin1 } from "@kvorum/base";
import { BUCKETS, type Bucket, type Op, type ScanRange } from "../port.js";

/**
 * The reference store that every engine must agree with. Keys and values are strings, one character
 * per byte.
 */
export class Model {
  readonly #buckets = new Map<Bucket, Map<string, string>>(
    BUCKETS.map((bucket) => [bucket, new Map()]),
  );

  apply(ops: readonly Op[]): void {
    for (const { bucket, key, value } of ops) {
      if (value === undefined) this.#bucket(bucket).delete(bytesToLatin1(key));
      else this.#bucket(bucket).set(bytesToLatin1(key), bytesToLatin1(value));
    }
  }

  get(bucket: Bucket, key: Uint8Array): string | undefined {
    return this.#bucket(bucket).get(bytesToLatin1(key));
  }

  /** The records of a range in order; text sorts as the bytes do. */
  scan(bucket: Bucket, range: ScanRange = {}): [key: string, value: string][] {
    const start = range.start && bytesToLatin1(range.start);
    const end = range.end && bytesToLatin1(range.end);
    return [...this.#bucket(bucket)]
      .filter(([key]) => (start === undefined || key >= start) && (end === undefined || key < end))
      .sort(([left], [right]) => (left < right ? -1 : 1));
  }

  copy(): Model {
    const copy = new Model();
    for (const bucket of BUCKETS) {
      for (const [key, value] of this.#bucket(bucket)) copy.#bucket(bucket).set(key, value);
    }
    return copy;
  }

  #bucket(bucket: Bucket): Map<string, string> {
    return this.#buckets.get(bucket)!;
  }
}

/** The key of a revision: main (8, BE), '_', sub (8, BE). */
export function revisionKey(main: number, sub: number): Buffer {
  const key = Buffer.alloc(17);
  key.writeBigUInt64BE(BigInt(main), 0);
  key[8] = 0x5f;
  key.writeBigUInt64BE(BigInt(sub), 9);
  return key;
}

/**
 * Incompressible bytes determined by `seed`. They are a slice of one random buffer, because the
 * tests need some hundred megabytes.
 */
export function noise(length: number, seed: number): Buffer {
  random ??= randomBytes(RANDOM_BYTES);
  const bytes = Buffer.allocUnsafe(length);
  let from = Math.imul(seed + 1, 0x9e3779b1) >>> (32 - RANDOM_BITS);
  for (let at = 0; at < length; from = 0) at += random.copy(bytes, at, from);
  return bytes;
}

const RANDOM_BITS = 21;
const RANDOM_BYTES = 1 << RANDOM_BITS;
let random: Buffer | undefined;

/** By xorshift32 (George Marsaglia), because each process that is killed makes them anew. */
function randomBytes(length: number): Buffer {
  const words = new Int32Array(length / 4);
  let word = length;
  for (let i = 0; i < words.length; i++) {
    word ^= word << 13;
    word ^= word >>> 17;
    word ^= word << 5;
    words[i] = word;
  }
  return Buffer.from(words.buffer);
}
