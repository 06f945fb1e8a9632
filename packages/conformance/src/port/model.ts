import { type Backend, BUCKETS, type Bucket, type Op, type ScanRange } from "@kvorum/backends";
import { bytesToLatin1 } from "@kvorum/base";

/**
 * The reference store that every engine must agree with. Keys and values are strings, one character
 * per byte.
 */
export class Model {
  readonly #buckets = new Map<Bucket, Map<string, string>>(
    BUCKETS.map((bucket) => [bucket, new Map()]),
  );

  /** Every deletion so far, including those of keys that were put again. */
  readonly deletions: Op[] = [];

  apply(ops: readonly Op[]): void {
    for (const op of ops) {
      const { bucket, key, value } = op;
      if (value === undefined) this.deletions.push(op);
      if (value === undefined) this.#bucket(bucket).delete(bytesToLatin1(key));
      else this.#bucket(bucket).set(bytesToLatin1(key), bytesToLatin1(value));
    }
  }

  /** Applies the operations here and in the store. */
  commit(store: Backend, ops: readonly Op[]): Promise<void> {
    this.apply(ops);
    return store.commit(ops);
  }

  get(bucket: Bucket, key: Uint8Array): string | undefined {
    return this.#bucket(bucket).get(bytesToLatin1(key));
  }

  /** The records of a range, in key order. Latin-1 strings sort as their bytes do. */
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

/**
 * One commit with every kind of record that engines get wrong. `number` is its generation. Each
 * generation overwrites some keys of the previous one, deletes others, and leaves the rest alone.
 */
export function mixedOps(number: number): Op[] {
  const keys = [
    ...Array.from({ length: 256 }, (_, byte) => Buffer.of(byte)),
    // These keys catch an engine that just prefixes each key with its bucket's name: "Roles\0" in
    // the bucket "auth" would then collide with "\0" in "authRoles".
    ...["Roles\0", "Users\0", "_removed\0"].map((text) => Buffer.from(text)),
    ...[255, 256, 2_000, 32_768].map((length) => Buffer.alloc(length, 0xff)),
  ];
  const ops = BUCKETS.flatMap((bucket, b) =>
    keys.flatMap((key, k): Op[] => {
      const turn = (number + b + k) % 5;
      if (turn === 0) return [];
      const value = turn === 3 ? undefined : noise(turn === 4 ? 0 : 1 + k, number + 7 * b + k);
      return [{ bucket, key, value }];
    }),
  );
  for (const length of [70_000, 1_600_000]) {
    ops.push({ bucket: "key", key: revisionKey(length, number % 2), value: noise(length, number) });
  }
  return ops;
}

/**
 * Returns operations that put `count` keys. All generations use the same keys, and each fills the
 * values with its `number`.
 */
export function generation(number: number, count: number): Op[] {
  return Array.from({ length: count }, (_, i) => {
    return { bucket: "key", key: revisionKey(i, 0), value: valueOfGeneration(number) };
  });
}

export function valueOfGeneration(number: number): Buffer {
  return Buffer.alloc(50, number);
}

/** The key of a revision: `main` in 8 big-endian bytes, then "_", then `sub` in 8 more. */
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

/**
 * Uses xorshift32 (George Marsaglia). It is fast, and gives the same bytes in every child process.
 */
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
