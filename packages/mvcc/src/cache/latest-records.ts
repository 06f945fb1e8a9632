import { randomBytes } from "node:crypto";
import { varintSize } from "@kvorum/base";
import type { LiveEntry } from "../key-index/tree-index.ts";
import type { RecordLocation } from "../record/record-arena.ts";
import { entryBytes, RecordRing } from "./record-ring.ts";

/**
 * A cache of the newest records of recently changed or read keys, looked up by the key's bytes. A
 * hit creates no string or object and doesn't search the index.
 *
 * A record begins with its key (`encodeKeyValue`), which is compared, so a hit is never wrong. Code
 * that changes a key must call `seek` and `putSought`, or `remove`.
 *
 * For a key that was put here, the slot's tag is the key's index entry, so the next change of the
 * key needs no index search. A key with a large value is kept only for that purpose, without the
 * value, until it is read: most of what a cluster writes is read by watches, if at all.
 */
export class LatestRecords {
  readonly #ring: RecordRing;
  /** Adding a key without its record never raises the count above this. */
  readonly #aloneMax: number;
  /** The hash and slot of the key of the last `seek`. */
  #soughtHash = 0;
  #soughtSlot = -1;

  /** `find` has found `bytes[start, end)`, which the next change of the cache may overwrite. */
  start = 0;
  end = 0;

  constructor(bytesMax: number) {
    this.#ring = new RecordRing(bytesMax);
    this.#aloneMax = Math.max(2, Math.floor(bytesMax / KEY_ALONE_BYTES));
  }

  get bytes(): Buffer {
    return this.#ring.bytes;
  }

  /** Keys held, with their records or without. */
  get count(): number {
    return this.#ring.count;
  }

  get usedBytes(): number {
    return this.#ring.usedBytes;
  }

  /** Looks the key `bytes[start, end)` up. @returns whether its record is here; see `start` */
  find(bytes: Uint8Array, start: number, end: number): boolean {
    const ring = this.#ring;
    if (ring.count === 0) return false;
    const hash = hashOf(bytes, start, end);
    const slot = this.#slotOf(hash, bytes, start, end);
    const length = slot === -1 ? KEY_ALONE : ring.lengthOf(slot);
    if (length === KEY_ALONE) return false;
    this.start = ring.startOf(slot);
    this.end = this.start + length;
    if (length > ALWAYS_KEPT_BYTES) ring.repeats.noteRead(hash, entryBytes(length));
    return true;
  }

  /**
   * Keeps a copy of the record of a key that `find` has not found. A long one evicts others only if
   * it is being read repeatedly.
   */
  add(key: Uint8Array, record: Uint8Array): void {
    const ring = this.#ring;
    const { length } = record;
    if (!beginsWithKey(record, 0, key.length) || !ring.takes(length)) return;
    const entry = this.seek(key);
    const hash = this.#soughtHash;
    ring.growth.noteMiss(hash, entryBytes(length));
    const mayEvict = length <= ALWAYS_KEPT_BYTES || ring.repeats.noteMiss(hash, entryBytes(length));
    if (!mayEvict && !ring.hasSpace(length)) return;
    if (this.#soughtSlot !== -1) ring.remove(this.#soughtSlot);
    const slot = ring.insert(hash, length, entry ?? 0);
    ring.bytes.set(record, ring.startOf(slot));
  }

  /**
   * Looks up a key that is about to be compared or put.
   * @returns the index entry that `putSought` was given for it, if known
   */
  seek(key: Uint8Array): LiveEntry | undefined {
    const hash = hashOf(key, 0, key.length);
    const slot = this.#slotOf(hash, key, 0, key.length);
    this.#soughtHash = hash;
    this.#soughtSlot = slot;
    return slot === -1 ? undefined : this.#ring.tags[slot] || undefined;
  }

  /**
   * Notes `record` as the newest for the key of the last `seek`; the cache must not have changed
   * since. The record is copied if it is small, or if it replaces a cached record.
   * @param entry undefined for a new key
   */
  putSought(key: Uint8Array, record: RecordLocation, entry: LiveEntry | undefined): void {
    const ring = this.#ring;
    let slot = this.#soughtSlot;
    if (slot === -1) {
      if (entry !== undefined) this.#putUnread(key, record, entry);
      return;
    }
    ring.tags[slot] = entry ?? 0;
    if (ring.lengthOf(slot) === KEY_ALONE) return;
    const length = record.end - record.start;
    if (!ring.setLength(slot, length)) {
      ring.remove(slot);
      if (!ring.takes(length)) return;
      slot = ring.insert(this.#soughtHash, length, entry ?? 0);
    }
    this.#copy(record, length, ring.startOf(slot));
  }

  /** Empties the cache and releases its memory. */
  clear(): void {
    this.#ring.clear();
    this.#soughtSlot = -1;
  }

  /** Forgets the key `bytes[start, end)`. */
  remove(bytes: Uint8Array, start: number, end: number): void {
    if (this.#ring.count === 0) return;
    const slot = this.#slotOf(hashOf(bytes, start, end), bytes, start, end);
    if (slot !== -1) this.#ring.remove(slot);
  }

  #putUnread(key: Uint8Array, record: RecordLocation, entry: LiveEntry): void {
    if (!beginsWithKey(record.bytes, record.start, key.length)) return;
    const ring = this.#ring;
    const isLarge = record.end - record.start > UNREAD_BYTES_MAX;
    if (isLarge && ring.count >= this.#aloneMax) ring.removeOldest();
    const length = isLarge ? 1 + varintSize(key.length) + key.length : record.end - record.start;
    if (!ring.takes(length)) return;
    ring.growth.noteMiss(this.#soughtHash, entryBytes(length));
    const slot = ring.insert(this.#soughtHash, length, entry);
    if (isLarge) ring.setLength(slot, KEY_ALONE);
    this.#copy(record, length, ring.startOf(slot));
  }

  /** Word by word: both ends are padded, and a native call would cost more than the copying. */
  #copy({ bytes, words, start }: RecordLocation, length: number, at: number): void {
    const end = start + length;
    if (length > WORDWISE_BYTES_MAX) {
      bytes.copy(this.#ring.bytes, at, start, end);
      return;
    }
    const into = this.#ring.words;
    let to = at / 4;
    for (let from = start >>> 2; from << 2 < end; from++) into[to++] = words[from]!;
  }

  /** @returns the key's slot, or -1 */
  #slotOf(hash: number, key: Uint8Array, start: number, end: number): number {
    const ring = this.#ring;
    let slot = ring.probe(hash);
    while (slot !== -1 && !this.#isKeyIn(slot, key, start, end)) slot = ring.probe(hash, slot);
    return slot;
  }

  #isKeyIn(slot: number, key: Uint8Array, start: number, end: number): boolean {
    const { bytes } = this.#ring;
    // The key's length follows the tag, in one byte or two; see `beginsWithKey`.
    let at = this.#ring.startOf(slot) + 1;
    let length = bytes[at++]!;
    if (length >= 0x80) length = (length & 0x7f) | (bytes[at++]! << 7);
    if (length !== end - start) return false;
    for (let i = start; i < end; i++) if (bytes[at++] !== key[i]) return false;
    return true;
  }
}

/** Replaces the length of a record that is cut off behind its key. */
const KEY_ALONE = -2;
/** The nominal size of a key without its record. It keeps the hash table small. */
const KEY_ALONE_BYTES = 256;
/**
 * Records up to this size are cached on write. Source: without that, reads of 100,000 keys of 256
 * bytes were an eighth slower for seconds after their puts; those of 2 kB were not.
 */
const UNREAD_BYTES_MAX = 512;
/** A record up to this size is cheap to copy, so every read keeps it. */
const ALWAYS_KEPT_BYTES = 4_096;
const WORDWISE_BYTES_MAX = 1_024;
/** The longest key whose length takes two bytes. */
const KEY_BYTES_MAX = 2 ** 14 - 1;

/**
 * Whether the record's first field is a key of this length; others may come from other encoders.
 */
function beginsWithKey(record: Uint8Array, start: number, keyBytes: number): boolean {
  if (keyBytes === 0 || keyBytes > KEY_BYTES_MAX || record[start] !== 0x0a) return false;
  if (keyBytes < 0x80) return record[start + 1] === keyBytes;
  return record[start + 1] === ((keyBytes & 0x7f) | 0x80) && record[start + 2] === keyBytes >>> 7;
}

/** Differs in each process, so that nobody can choose keys that all collide in one slot. */
const HASH_SEED = randomBytes(4).readInt32LE(0);

/** FNV-1a from a secret start, then mixed so that the low bits depend on every byte. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = HASH_SEED;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  return hash ^ (hash >>> 13);
}
