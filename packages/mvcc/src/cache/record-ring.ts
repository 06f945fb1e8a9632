import { MAPPED_BYTES } from "../record/slab.ts";
import { CacheGrowth } from "./cache-growth.ts";
import { RepeatedReads } from "./repeated-reads.ts";

/**
 * The memory of a cache, outside V8's heap. It starts small, and grows up to a limit in bytes; see
 * `CacheGrowth`. The entries lie back to back in a ring buffer, and the oldest is evicted first:
 *
 *   | hash (4) | length (4) | capacity (4) | content, padded to a multiple of 4 |
 *                 \ DEAD: nothing refers to it any more       the next one ^
 *
 * A hash table with linear probing points at them, and has a tag for each:
 *
 *   slots [ hash | position + 1 | hash | position + 1 | ... ]      position in words; 0 is "empty"
 *
 * The ring knows only hashes, so its owner compares the content. A slot's number, `bytes` and
 * `words` are valid until the next insertion or removal.
 */
export class RecordRing {
  readonly growth: CacheGrowth;
  readonly repeats: RepeatedReads;
  bytes: Buffer = EMPTY;
  /** The same memory as 32-bit words. */
  words = new Int32Array(0);
  /** A number of the owner's for each slot. */
  tags = new Int32Array(0);
  count = 0;
  /** Bytes from tail to head, with what is dead or left over at the end of the ring. */
  usedBytes = 0;
  readonly #bytesMax: number;
  /** Where the ring wraps. Its buffer may be longer. */
  #ringBytes = 0;
  /** Byte offsets of the next entry (head) and of the oldest one (tail). */
  #head = 0;
  #tail = 0;
  #slots = new Int32Array(0);
  #slotMask = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = Math.floor(Math.min(bytesMax, RING_BYTES_MAX) / ENTRY_ALIGN) * ENTRY_ALIGN;
    this.growth = new CacheGrowth(this.#bytesMax);
    this.repeats = new RepeatedReads(this.#bytesMax);
  }

  /** Whether content of this length is small enough for the ring. */
  takes(length: number): boolean {
    return entryBytes(length) * LARGE_FACTOR <= this.#bytesMax;
  }

  /** Whether the cache's present size leaves space for content of this length. */
  hasSpace(length: number): boolean {
    return this.usedBytes + entryBytes(length) <= this.growth.bytes;
  }

  /** The first slot with this hash, or the next one `after` a slot. @returns -1 if there is none */
  probe(hash: number, after = hash - 1): number {
    if (this.count === 0) return -1;
    const slots = this.#slots;
    const mask = this.#slotMask;
    for (let i = (after + 1) & mask; slots[2 * i + 1] !== 0; i = (i + 1) & mask) {
      if (slots[2 * i] === hash) return i;
    }
    return -1;
  }

  /** The offset of a slot's content in `bytes`; a multiple of 4. */
  startOf(slot: number): number {
    return (this.#slots[2 * slot + 1]! - 1 + HEAD_WORDS) * 4;
  }

  /** A slot holds its entry's position plus one, which is exactly where the length is. */
  lengthOf(slot: number): number {
    return this.words[this.#slots[2 * slot + 1]!]!;
  }

  /**
   * @param length may also be a marker of the owner's, below -1
   * @returns false, with nothing changed, if the entry is too short for it
   */
  setLength(slot: number, length: number): boolean {
    const word = this.#slots[2 * slot + 1]!;
    if (entryBytes(length) > this.words[word + 1]!) return false;
    this.words[word] = length;
    return true;
  }

  /** Evicts the oldest entries as needed. The ring must `take` the length. @returns the slot */
  insert(hash: number, length: number, tag: number): number {
    const bytes = entryBytes(length);
    this.#reserve(bytes);
    if ((this.count + 1) * 4 > this.#slots.length) this.#growSlots();
    const position = this.#head / 4 + 1;
    this.#writeHead(hash, length, bytes);
    this.#head += bytes;
    this.usedBytes += bytes;
    this.count++;
    return this.#insertSlot(hash, position, tag);
  }

  remove(slot: number): void {
    this.words[this.#slots[2 * slot + 1]!] = DEAD;
    this.#removeSlot(slot);
  }

  /** Removes the oldest entry. There must be one. */
  removeOldest(): void {
    for (const { count } = this; this.count === count;) this.#advanceTail();
  }

  /** Empties the ring and releases its memory. */
  clear(): void {
    this.growth.reset();
    this.bytes = EMPTY;
    this.words = this.tags = this.#slots = new Int32Array(0);
    this.count = this.usedBytes = this.#ringBytes = this.#head = this.#tail = this.#slotMask = 0;
  }

  /** Frees `bytes` at the head. At its end, the ring grows if it may, and wraps otherwise. */
  #reserve(bytes: number): void {
    if (this.#head + bytes > this.#ringBytes) {
      this.#evict(this.#ringBytes - this.#head);
      this.#growRing(Math.max(this.growth.bytes, bytes * LARGE_FACTOR), this.#head + bytes);
    }
    const left = this.#ringBytes - this.#head;
    if (bytes > left) {
      if (left >= HEAD_BYTES) this.#writeHead(0, DEAD, left);
      this.usedBytes += left;
      this.#head = 0;
    }
    this.#evict(bytes);
  }

  /** Drops the oldest entries until `bytes` from the head on are free. */
  #evict(bytes: number): void {
    while (this.usedBytes + bytes > this.#ringBytes) this.#advanceTail();
  }

  /** Passes an entry, a dead entry, or the padding at the end of the ring. */
  #advanceTail(): void {
    const end = this.#ringBytes;
    const left = end - this.#tail;
    const word = this.#tail / 4;
    const capacity = left < HEAD_BYTES ? left : this.words[word + 2]!;
    if (left >= HEAD_BYTES && this.words[word + 1] !== DEAD) {
      let slot = this.words[word]! & this.#slotMask;
      while (this.#slots[2 * slot + 1] !== word + 1) slot = (slot + 1) & this.#slotMask;
      this.#removeSlot(slot);
    }
    this.usedBytes -= capacity;
    this.#tail = this.#tail + capacity === end ? 0 : this.#tail + capacity;
  }

  #writeHead(hash: number, length: number, capacity: number): void {
    const word = this.#head / 4;
    this.words[word] = hash;
    this.words[word + 1] = length;
    this.words[word + 2] = capacity;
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
    if (this.usedBytes === 0) this.#tail = this.#head;
    this.#ringBytes = Math.floor(wantedBytes / ENTRY_ALIGN) * ENTRY_ALIGN;
    if (this.#ringBytes <= this.bytes.length) return;
    const leapFactor = this.#ringBytes < MAPPED_BYTES ? 1 : LEAP_FACTOR;
    const bytes = Math.min(this.#bytesMax, this.#ringBytes * leapFactor);
    const grown = Buffer.allocUnsafeSlow(bytes);
    this.bytes.copy(grown, 0, 0, this.#head);
    this.bytes = grown;
    this.words = new Int32Array(grown.buffer, grown.byteOffset, bytes / 4);
  }

  #growSlots(): void {
    const [old, oldTags] = [this.#slots, this.tags];
    const length = Math.max(SLOTS_MIN, old.length * 2);
    this.#slots = new Int32Array(length);
    this.#slotMask = length / 2 - 1;
    this.tags = new Int32Array(length / 2);
    for (let i = 0; i < old.length; i += 2) {
      if (old[i + 1] !== 0) this.#insertSlot(old[i]!, old[i + 1]!, oldTags[i >>> 1]!);
    }
  }

  #insertSlot(hash: number, position: number, tag: number): number {
    const slots = this.#slots;
    const mask = this.#slotMask;
    let i = hash & mask;
    while (slots[2 * i + 1] !== 0) i = (i + 1) & mask;
    slots[2 * i] = hash;
    slots[2 * i + 1] = position;
    this.tags[i] = tag;
    return i;
  }

  /** Empties slot `i` and closes the gap by moving back later entries that belong before it. */
  #removeSlot(i: number): void {
    const slots = this.#slots;
    const { tags } = this;
    const mask = this.#slotMask;
    let gap = i;
    for (let j = (i + 1) & mask; slots[2 * j + 1] !== 0; j = (j + 1) & mask) {
      const home = slots[2 * j]! & mask;
      if (((j - home) & mask) < ((j - gap) & mask)) continue;
      slots[2 * gap] = slots[2 * j]!;
      slots[2 * gap + 1] = slots[2 * j + 1]!;
      tags[gap] = tags[j]!;
      gap = j;
    }
    slots[2 * gap + 1] = 0;
    this.count--;
  }
}

/** What content of this length takes in the ring. */
export function entryBytes(length: number): number {
  return (HEAD_BYTES + length + ENTRY_ALIGN - 1) & -ENTRY_ALIGN;
}

const EMPTY = Buffer.alloc(0);
const ENTRY_ALIGN = 4;
const HEAD_WORDS = 3;
const HEAD_BYTES = HEAD_WORDS * 4;
const DEAD = -1;
/** An entry larger than the ring divided by this is not taken. */
const LARGE_FACTOR = 4;
const RING_BYTES_MIN = 64 * 1024;
/** A position in words is a signed 32-bit number. */
const RING_BYTES_MAX = 2 ** 33 - 8;
/** The first leap reaches the default bound. */
const LEAP_FACTOR = 64;
/** The minimum length of `#slots`, which has two numbers per slot. */
const SLOTS_MIN = 2 * 256;
