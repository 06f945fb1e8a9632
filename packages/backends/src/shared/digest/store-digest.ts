import { asBuffer, equalBytes, utf8 } from "@kvorum/base";
import type { FastBatch } from "../../port/fast-paths.ts";
import { BUCKETS, type Bucket } from "../../port/port.ts";

/** The record of bucket "meta" that every commit writes. Its value carries the digest. */
export const CONSISTENT_INDEX_KEY = utf8("consistent_index");

/** The part of that value that etcd and earlier releases read, and that exports keep. */
export const CONSISTENT_INDEX_BYTES = 8;

/**
 * An order-independent digest of a store: for each bucket, the number of records and two sums of
 * their hashes, each modulo 2^32. It reveals a write that an engine has lost, which leaves no wrong
 * checksum behind. It is no defence against an attacker.
 *
 *     consistent_index = index (8) | version (1) | count, sum, sum (4 each) of each of `BUCKETS`
 *
 * Numbers are big-endian. The record that carries the digest is not in it. Of bucket "key" only
 * revision and size are hashed: a revision is written once, and a compaction deletes it unread.
 *
 * Rejected: a key of its own. Earlier releases would hash and export it, and leave it stale. They
 * overwrite this value with eight bytes in each commit, which removes the digest.
 */
export class StoreDigest {
  readonly #words = new Int32Array(BUCKETS.length * BUCKET_WORDS);

  /** Reads the digest in a value of `consistent_index`; undefined if it has none of this version. */
  static decode(value: Uint8Array | undefined): StoreDigest | undefined {
    if (value?.length !== VALUE_BYTES || value[CONSISTENT_INDEX_BYTES] !== VERSION)
      return undefined;
    const digest = new StoreDigest();
    const bytes = asBuffer(value);
    for (const i of digest.#words.keys()) digest.#words[i] = bytes.readInt32BE(WORDS_AT + 4 * i);
    return digest;
  }

  /** A new value of `consistent_index`, with the index of `value` and this digest. */
  encode(value: Uint8Array): Buffer {
    const bytes = Buffer.alloc(VALUE_BYTES);
    bytes.set(value.subarray(0, CONSISTENT_INDEX_BYTES));
    bytes[CONSISTENT_INDEX_BYTES] = VERSION;
    for (const [i, word] of this.#words.entries()) bytes.writeInt32BE(word, WORDS_AT + 4 * i);
    return bytes;
  }

  /** Modulo 2^32. */
  count(bucket: Bucket): number {
    return this.#words[offsetOf(bucket)]! >>> 0;
  }

  /** A record of bucket "key". @param bytes the size of its key and value */
  addRevision(main: number, sub: number, bytes: number): void {
    this.#sumRevision(1, (main / WORD) | 0, main | 0, sub, bytes);
  }

  removeRevision(main: number, sub: number, bytes: number): void {
    this.#sumRevision(-1, (main / WORD) | 0, main | 0, sub, bytes);
  }

  /** A record of any bucket. */
  add(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#sumRecord(1, bucket, key, value);
  }

  remove(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#sumRecord(-1, bucket, key, value);
  }

  addBatch(bucket: Bucket, batch: FastBatch): void {
    const { packed } = batch;
    if (packed === undefined) {
      const { keys, values } = batch;
      for (let i = 0; i < keys.length; i++) this.add(bucket, keys[i]!, values[i]!);
      return;
    }
    const { count, bytes, bounds } = packed;
    for (let at = 0; at < 3 * count; at += 3) {
      const start = bounds[at]!;
      const valueStart = bounds[at + 1]!;
      const end = bounds[at + 2]!;
      if (bucket === "key") this.#sumRevisionAt(1, bytes, start, end - start);
      else this.add(bucket, bytes.subarray(start, valueStart), bytes.subarray(valueStart, end));
    }
  }

  /** Says how a bucket that was `found` differs from this digest; undefined if it does not. */
  differenceOf(found: StoreDigest, bucket: Bucket): string | undefined {
    const at = offsetOf(bucket);
    const words = this.#words.subarray(at, at + BUCKET_WORDS);
    if (words.every((word, i) => word === found.#words[at + i])) return undefined;
    const [count, expected] = [found.count(bucket), this.count(bucket)];
    const what =
      count === expected
        ? `its number of records, ${count}, fits the store's digest, but their hash does not`
        : `its number of records is ${count}, but the store's digest says ${expected}`;
    return `the engine has lost a write to bucket "${bucket}": ${what}`;
  }

  #sumRecord(sign: Sign, bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    if (bucket === "key") {
      this.#sumRevisionAt(sign, key, 0, key.length + value.length);
    } else if (!isConsistentIndex(bucket, key)) {
      const first = mixBytes(mixBytes(FIRST, key, FIRST), value, FIRST);
      const second = mixBytes(mixBytes(SECOND, key, SECOND), value, SECOND);
      this.#sum(sign, offsetOf(bucket), first, second);
    }
  }

  /** The key that begins at `at` is main (8), "_" and sub (8), of which the low word is used. */
  #sumRevisionAt(sign: Sign, key: Uint8Array, at: number, bytes: number): void {
    this.#sumRevision(sign, wordAt(key, at), wordAt(key, at + 4), wordAt(key, at + 13), bytes);
  }

  /** Positional, because each put and each deletion passes here. */
  #sumRevision(sign: Sign, high: number, low: number, sub: number, bytes: number): void {
    const first = mix(mix(mix(mix(FIRST, low, FIRST), high, FIRST), sub, FIRST), bytes, FIRST);
    const second = mix(mix(mix(SECOND, bytes, SECOND), sub, SECOND), high, SECOND);
    this.#sum(sign, KEY_OFFSET, first, mix(second, low, SECOND));
  }

  /** Two more rounds spread the last input over all bits, so that no two changes cancel out. */
  #sum(sign: Sign, at: number, first: number, second: number): void {
    const words = this.#words;
    words[at]! += sign;
    words[at + 1]! += sign * mix(mix(first, 0, SECOND), 0, FIRST);
    words[at + 2]! += sign * mix(mix(second, 0, FIRST), 0, SECOND);
  }
}

export function isConsistentIndex(bucket: Bucket, key: Uint8Array): boolean {
  return bucket === "meta" && equalBytes(key, CONSISTENT_INDEX_KEY);
}

type Sign = 1 | -1;

const VERSION = 1;
const BUCKET_WORDS = 3;
const WORDS_AT = CONSISTENT_INDEX_BYTES + 1;
const VALUE_BYTES = WORDS_AT + 4 * BUCKET_WORDS * BUCKETS.length;
const KEY_OFFSET = offsetOf("key");
const WORD = 2 ** 32;
/** Seed and multiplier of each of the two hashes. Source: MurmurHash3's finalizer. */
const FIRST = 0x85ebca6b | 0;
const SECOND = 0xc2b2ae35 | 0;

function offsetOf(bucket: Bucket): number {
  return BUCKETS.indexOf(bucket) * BUCKET_WORDS;
}

function mix(hash: number, word: number, multiplier: number): number {
  const product = Math.imul(hash ^ word, multiplier);
  return product ^ (product >>> 15);
}

/** The length goes first, so that it matters where a key ends and its value begins. */
function mixBytes(hash: number, bytes: Uint8Array, multiplier: number): number {
  let mixed = mix(hash, bytes.length, multiplier);
  for (let i = 0; i < bytes.length; i++) mixed = mix(mixed, bytes[i]!, multiplier);
  return mixed;
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}
