import { randomBytes } from "node:crypto";
import { varintSize } from "@kvorum/base";
import type { LiveEntry } from "../key-index/tree-index.ts";
import type { RecordLocation } from "../record/record-arena.ts";
import { MAPPED_BYTES } from "../record/slab.ts";
import { CacheGrowth } from "./cache-growth.ts";
import { RepeatedReads } from "./repeated-reads.ts";

/**
 * A cache of the newest records of recently changed or read keys, looked up by the key's bytes. A
 * hit creates no string or object and doesn't search the index. It starts small, and grows up to a
 * limit in bytes; see `CacheGrowth`.
 *
 * The records lie back to back in an off-heap ring buffer, and the oldest is evicted first:
 *
 *   | hash (4) | length (4) | capacity (4) | record, padded to a multiple of 4 |
 *                 \ DEAD: nothing refers to it any more      the next one ^
 *                   KEY_ALONE: the record is cut off behind its key
 *
 * and a hash table with linear probing points at them:
 *
 *   slots [ hash | position + 1 | hash | position + 1 | ... ]      position in words; 0 is "empty"
 *
 * A record begins with its key (`encodeKeyValue`), which is compared, so a hit is never wrong. Code
 * that changes a key must call `seek` and `putSought`, or `remove`.
 *
 * For a key that was put here, the slot also has the key's index entry, so the next change of the
 * key needs no index search. A key with a large value is kept only for that purpose, without the
 * value, until it is read: most of what a cluster writes is read by watches, if at all.
 */
export class LatestRecords {
  readonly #ringBytesMax: number;
  /** Adding a key without its record never raises the count above this. */
  readonly #aloneMax: number;
  readonly #growth: CacheGrowth;
  readonly #repeats: RepeatedReads;
  #ring: Buffer = EMPTY;
  /** Where the ring wraps. Its buffer may be longer. */
  #ringBytes = 0;
  /** The ring as 32-bit words, for the entry headers. */
  #words = new Int32Array(0);
  /** Byte offsets of the next entry (head) and of the oldest one (tail). */
  #head = 0;
  #tail = 0;
  /** Bytes from tail to head, with what is dead or left over at the end of the ring. */
  #usedBytes = 0;
  #slots = new Int32Array(0);
  #slotMask = 0;
  /**
   * The index entry of each slot, or 0; half as long as `#slots`, which has two numbers per slot.
   */
  #entries = new Int32Array(0);
  #count = 0;
  /** The hash and slot of the key of the last `seek`. */
  #soughtHash = 0;
  #soughtSlot = -1;

  /**
   * What `find` has found: `bytes[start, end)`, which the next change of the cache may overwrite.
   */
  bytes: Buffer = EMPTY;
  start = 0;
  end = 0;

  constructor(bytesMax: number) {
    this.#ringBytesMax = Math.floor(bytesMax / ENTRY_ALIGN) * ENTRY_ALIGN;
    this.#growth = new CacheGrowth(this.#ringBytesMax);
    this.#repeats = new RepeatedReads(this.#ringBytesMax);
    this.#aloneMax = Math.max(2, Math.floor(bytesMax / KEY_ALONE_BYTES));
  }

  /** Keys held, with their records or without. */
  get count(): number {
    return this.#count;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Looks the key `bytes[start, end)` up. @returns whether its record is here; see `bytes` */
  find(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#count === 0) return false;
    const slot = this.#slotOf(hashOf(bytes, start, end), bytes, start, end);
    if (slot === -1) return false;
    const word = this.#slots[slot + 1]! - 1;
    const length = this.#words[word + 1]!;
    if (length === KEY_ALONE) return false;
    this.bytes = this.#ring;
    this.start = (word + HEAD_WORDS) * 4;
    this.end = this.start + length;
    if (length > ALWAYS_KEPT_BYTES) this.#repeats.noteRead(this.#words[word]!, entryBytes(length));
    return true;
  }

  /**
   * Keeps a copy of the record of a key that `find` has not found. A long one evicts others only if
   * it is being read repeatedly.
   */
  add(key: Uint8Array, record: Uint8Array): void {
    const bytes = entryBytes(record.length);
    if (!beginsWithKey(record, 0, key.length) || bytes * LARGE_FACTOR > this.#ringBytesMax) return;
    const entry = this.seek(key);
    this.#growth.noteMiss(this.#soughtHash, bytes);
    const mayEvict =
      record.length <= ALWAYS_KEPT_BYTES || this.#repeats.noteMiss(this.#soughtHash, bytes);
    if (!mayEvict && this.#usedBytes + bytes > this.#growth.bytes) return;
    if (this.#soughtSlot !== -1) this.#drop(this.#soughtSlot);
    const at = this.#insert(this.#soughtHash, record.length, entry);
    if (at !== -1) this.#ring.set(record, at);
  }

  /**
   * Looks up a key that is about to be compared or put.
   * @returns the index entry that `putSought` was given for it, if known
   */
  seek(key: Uint8Array): LiveEntry | undefined {
    const hash = hashOf(key, 0, key.length);
    const slot = this.#count === 0 ? -1 : this.#slotOf(hash, key, 0, key.length);
    this.#soughtHash = hash;
    this.#soughtSlot = slot;
    return slot === -1 ? undefined : this.#entries[slot >>> 1] || undefined;
  }

  /**
   * Notes `record` as the newest for the key of the last `seek`; the cache must not have changed
   * since. The record is copied if it is small, or if it replaces a cached record.
   * @param entry undefined for a new key
   */
  putSought(key: Uint8Array, record: RecordLocation, entry: LiveEntry | undefined): void {
    const slot = this.#soughtSlot;
    if (slot === -1) {
      if (entry !== undefined) this.#putUnread(key, record, entry);
      return;
    }
    this.#entries[slot >>> 1] = entry ?? 0;
    const words = this.#words;
    const word = this.#slots[slot + 1]! - 1;
    if (words[word + 1] === KEY_ALONE) return;
    const length = record.end - record.start;
    let at = (word + HEAD_WORDS) * 4;
    if (entryBytes(length) <= words[word + 2]!) words[word + 1] = length;
    else {
      this.#drop(slot);
      at = this.#insert(this.#soughtHash, length, entry);
    }
    if (at !== -1) this.#copy(record, length, at);
  }

  /** Empties the cache and releases its memory. */
  clear(): void {
    this.#growth.reset();
    this.#ring = EMPTY;
    this.#ringBytes = 0;
    this.bytes = EMPTY;
    this.#words = new Int32Array(0);
    this.#head = 0;
    this.#tail = 0;
    this.#usedBytes = 0;
    this.#slots = new Int32Array(0);
    this.#slotMask = 0;
    this.#entries = new Int32Array(0);
    this.#count = 0;
    this.#soughtSlot = -1;
  }

  /** Forgets the key `bytes[start, end)`. */
  remove(bytes: Uint8Array, start: number, end: number): void {
    if (this.#count === 0) return;
    const slot = this.#slotOf(hashOf(bytes, start, end), bytes, start, end);
    if (slot !== -1) this.#drop(slot);
  }

  #putUnread(key: Uint8Array, record: RecordLocation, entry: LiveEntry): void {
    if (!beginsWithKey(record.bytes, record.start, key.length)) return;
    const isLarge = record.end - record.start > UNREAD_BYTES_MAX;
    const count = this.#count;
    if (isLarge && count >= this.#aloneMax) while (this.#count === count) this.#evictOldest();
    const length = isLarge ? 1 + varintSize(key.length) + key.length : record.end - record.start;
    this.#growth.noteMiss(this.#soughtHash, entryBytes(length));
    const at = this.#insert(this.#soughtHash, length, entry);
    if (at === -1) return;
    if (isLarge) this.#words[at / 4 - HEAD_WORDS + 1] = KEY_ALONE;
    this.#copy(record, length, at);
  }

  /** @returns where the record of `length` bytes goes; -1 when it is too large */
  #insert(hash: number, length: number, entry: LiveEntry | undefined): number {
    const bytes = entryBytes(length);
    if (bytes * LARGE_FACTOR > this.#ringBytesMax) return -1;
    this.#reserve(bytes);
    if ((this.#count + 1) * 4 > this.#slots.length) this.#growSlots();
    const start = this.#head;
    this.#writeHead(hash, length, bytes);
    this.#head += bytes;
    this.#usedBytes += bytes;
    this.#insertSlot(hash, start / 4 + 1, entry);
    this.#count++;
    return start + HEAD_BYTES;
  }

  /** Word by word: both ends are padded, and a view for `set` would cost more than the copying. */
  #copy({ bytes, words, start }: RecordLocation, length: number, at: number): void {
    const end = start + length;
    if (length > WORDWISE_BYTES_MAX) {
      this.#ring.set(bytes.subarray(start, end), at);
      return;
    }
    const into = this.#words;
    let to = at >>> 2;
    for (let from = start >>> 2; from << 2 < end; from++) into[to++] = words[from]!;
  }

  /** @returns the index in `#slots` of the key's slot, or -1 */
  #slotOf(hash: number, key: Uint8Array, start: number, end: number): number {
    const slots = this.#slots;
    const mask = this.#slotMask;
    for (let i = hash & mask; ; i = (i + 1) & mask) {
      const position = slots[2 * i + 1]!;
      if (position === 0) return -1;
      if (slots[2 * i] === hash && this.#isKeyAt(position - 1, key, start, end)) return 2 * i;
    }
  }

  #isKeyAt(word: number, key: Uint8Array, start: number, end: number): boolean {
    const ring = this.#ring;
    // The key's length follows the tag, in one byte or two; see `beginsWithKey`.
    let at = (word + HEAD_WORDS) * 4 + 1;
    let length = ring[at++]!;
    if (length >= 0x80) length = (length & 0x7f) | (ring[at++]! << 7);
    if (length !== end - start) return false;
    for (let i = start; i < end; i++) if (ring[at++] !== key[i]) return false;
    return true;
  }

  #drop(slot: number): void {
    // A slot holds the entry's position plus one, which is exactly where the entry's length is.
    this.#words[this.#slots[slot + 1]!] = DEAD;
    this.#removeSlot(slot >>> 1);
    this.#count--;
  }

  /** Frees `bytes` at the head. At its end, the ring grows if it may, and wraps otherwise. */
  #reserve(bytes: number): void {
    if (this.#head + bytes > this.#ringBytes) {
      this.#evict(this.#ringBytes - this.#head);
      this.#growRing(Math.max(this.#growth.bytes, bytes * LARGE_FACTOR), this.#head + bytes);
    }
    const left = this.#ringBytes - this.#head;
    if (bytes > left) {
      if (left >= HEAD_BYTES) this.#writeHead(0, DEAD, left);
      this.#usedBytes += left;
      this.#head = 0;
    }
    this.#evict(bytes);
  }

  /** Drops the oldest entries until `bytes` from the head on are free. */
  #evict(bytes: number): void {
    while (this.#usedBytes + bytes > this.#ringBytes) this.#evictOldest();
  }

  /** The oldest item may also be a dead entry, or the padding at the end of the ring. */
  #evictOldest(): void {
    const end = this.#ringBytes;
    const left = end - this.#tail;
    const word = this.#tail / 4;
    const capacity = left < HEAD_BYTES ? left : this.#words[word + 2]!;
    if (left >= HEAD_BYTES && this.#words[word + 1] !== DEAD) {
      this.#removeSlot(this.#slotAt(this.#words[word]!, word + 1));
      this.#count--;
    }
    this.#usedBytes -= capacity;
    this.#tail = this.#tail + capacity === end ? 0 : this.#tail + capacity;
  }

  #writeHead(hash: number, length: number, capacity: number): void {
    const word = this.#head / 4;
    this.#words[word] = hash;
    this.#words[word + 1] = length;
    this.#words[word + 2] = capacity;
  }

  /**
   * Call it when no entry lies beyond the head, so that positions stay valid. A large buffer grows
   * in leaps: the system allocates pages only as they are written, and copying 32 MiB would hold up
   * every request.
   */
  #growRing(allowedBytes: number, neededBytes: number): void {
    const wantedBytes = Math.min(allowedBytes, Math.max(RING_BYTES_MIN, 2 * neededBytes));
    if (wantedBytes <= this.#ringBytes) return;
    // The tail of an empty ring may have wrapped before the head.
    if (this.#usedBytes === 0) this.#tail = this.#head;
    this.#ringBytes = Math.floor(wantedBytes / ENTRY_ALIGN) * ENTRY_ALIGN;
    if (this.#ringBytes <= this.#ring.length) return;
    const leapFactor = this.#ringBytes < MAPPED_BYTES ? 1 : LEAP_FACTOR;
    const bytes = Math.min(this.#ringBytesMax, this.#ringBytes * leapFactor);
    const grown = Buffer.allocUnsafeSlow(bytes);
    this.#ring.copy(grown, 0, 0, this.#head);
    this.#ring = grown;
    this.#words = new Int32Array(grown.buffer, grown.byteOffset, bytes / 4);
  }

  #growSlots(): void {
    const old = this.#slots;
    const oldEntries = this.#entries;
    const length = Math.max(SLOTS_MIN, old.length * 2);
    this.#slots = new Int32Array(length);
    this.#slotMask = length / 2 - 1;
    this.#entries = new Int32Array(length / 2);
    for (let i = 0; i < old.length; i += 2) {
      if (old[i + 1] !== 0) this.#insertSlot(old[i]!, old[i + 1]!, oldEntries[i >>> 1]);
    }
  }

  #insertSlot(hash: number, position: number, entry: LiveEntry | undefined): void {
    const slots = this.#slots;
    const mask = this.#slotMask;
    let i = hash & mask;
    while (slots[2 * i + 1] !== 0) i = (i + 1) & mask;
    slots[2 * i] = hash;
    slots[2 * i + 1] = position;
    this.#entries[i] = entry ?? 0;
  }

  /** The number of the slot that points to an entry. */
  #slotAt(hash: number, position: number): number {
    let i = hash & this.#slotMask;
    while (this.#slots[2 * i + 1] !== position) i = (i + 1) & this.#slotMask;
    return i;
  }

  /** Empties slot `i` and closes the gap by moving back later entries that belong before it. */
  #removeSlot(i: number): void {
    const slots = this.#slots;
    const entries = this.#entries;
    const mask = this.#slotMask;
    let gap = i;
    for (let j = (i + 1) & mask; slots[2 * j + 1] !== 0; j = (j + 1) & mask) {
      const home = slots[2 * j]! & mask;
      if (((j - home) & mask) < ((j - gap) & mask)) continue;
      slots[2 * gap] = slots[2 * j]!;
      slots[2 * gap + 1] = slots[2 * j + 1]!;
      entries[gap] = entries[j]!;
      gap = j;
    }
    slots[2 * gap + 1] = 0;
  }
}

const EMPTY = Buffer.alloc(0);
const ENTRY_ALIGN = 4;
const HEAD_WORDS = 3;
const HEAD_BYTES = HEAD_WORDS * 4;
/** Markers stored in an entry's length field. */
const DEAD = -1;
const KEY_ALONE = -2;
/** A record larger than the ring divided by this is not cached. */
const LARGE_FACTOR = 4;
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
const RING_BYTES_MIN = 64 * 1024;
/** The first leap reaches the default bound. */
const LEAP_FACTOR = 64;
/** The minimum length of `#slots`, which has two numbers per slot. */
const SLOTS_MIN = 2 * 256;
/** The longest key whose length takes two bytes. */
const KEY_BYTES_MAX = 2 ** 14 - 1;

function entryBytes(length: number): number {
  return (HEAD_BYTES + length + ENTRY_ALIGN - 1) & -ENTRY_ALIGN;
}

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
