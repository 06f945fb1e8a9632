import type { RecordBytes } from "../record/record-arena.ts";
import { entryBytes, RecordRing } from "./record-ring.ts";

/**
 * A cache of the records that came from the engine, looked up by revision. The slot's tag is the
 * sub revision, and an entry's content is
 *
 *   | main, low word (4) | main, high word (4) | record |
 *
 * A record evicts others only while records are being read repeatedly, as when several clients list
 * at once (`RepeatedReads`). Otherwise they fill the cache once, and a list that is larger than the
 * cache finds that part again. So that nothing stays forever, the records that were refused may
 * replace half of the cache whenever they add up to a multiple of its size.
 */
export class RevisionCache {
  readonly #ring: RecordRing;
  readonly #bytesMax: number;
  readonly #found: RecordBytes = { bytes: EMPTY, start: 0, end: 0 };
  #refusedBytes = 0;
  /** How many more bytes may evict others although they are unlikely to be read again. */
  #grantedBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#ring = new RecordRing(bytesMax);
  }

  get usedBytes(): number {
    return this.#ring.usedBytes;
  }

  has(main: number, sub: number): boolean {
    return this.#slotOf(main, sub) !== -1;
  }

  /** The result and its bytes are valid until the next call. */
  find(main: number, sub: number): RecordBytes | undefined {
    const slot = this.#slotOf(main, sub);
    if (slot === -1) return undefined;
    const ring = this.#ring;
    const start = ring.startOf(slot);
    const length = ring.lengthOf(slot);
    ring.repeats.noteRead(hashOf(main, sub), entryBytes(length));
    const found = this.#found;
    found.bytes = ring.bytes;
    found.start = start + MAIN_BYTES;
    found.end = start + length;
    return found;
  }

  /** Keeps a copy of a record that `find` has not found, if that is likely to pay. */
  offer(main: number, sub: number, record: Uint8Array): void {
    const length = MAIN_BYTES + record.length;
    const isKept = this.#ring.takes(length) && this.#admits(hashOf(main, sub), length);
    if (isKept) this.#insert(main, sub, record);
  }

  /** The same for a record that is cheap to read again. It pays only if most reads would hit. */
  offerCheap(main: number, sub: number, record: Uint8Array): void {
    const ring = this.#ring;
    const length = MAIN_BYTES + record.length;
    if (!ring.takes(length)) return;
    const hash = hashOf(main, sub);
    ring.repeats.noteRead(hash, entryBytes(length));
    if (!ring.repeats.areMostHits) return;
    ring.growth.noteMiss(hash, entryBytes(length));
    this.#insert(main, sub, record);
  }

  #insert(main: number, sub: number, record: Uint8Array): void {
    const ring = this.#ring;
    const start = ring.startOf(ring.insert(hashOf(main, sub), MAIN_BYTES + record.length, sub));
    ring.words[start / 4] = main;
    ring.words[start / 4 + 1] = main / WORD;
    ring.bytes.set(record, start + MAIN_BYTES);
  }

  /** Empties the cache and releases its memory. */
  clear(): void {
    this.#ring.clear();
    this.#found.bytes = EMPTY;
    this.#refusedBytes = this.#grantedBytes = 0;
  }

  #admits(hash: number, length: number): boolean {
    const ring = this.#ring;
    const bytes = entryBytes(length);
    ring.growth.noteMiss(hash, bytes);
    if (ring.repeats.noteMiss(hash, bytes) || ring.hasSpace(length)) return true;
    if (this.#grantedBytes > 0) {
      this.#grantedBytes -= bytes;
      return true;
    }
    this.#refusedBytes += bytes;
    if (this.#refusedBytes >= REFUSED_FACTOR * this.#bytesMax) {
      this.#refusedBytes = 0;
      this.#grantedBytes = ring.growth.bytes / 2;
    }
    return false;
  }

  #slotOf(main: number, sub: number): number {
    const ring = this.#ring;
    const hash = hashOf(main, sub);
    for (let slot = ring.probe(hash); slot !== -1; slot = ring.probe(hash, slot)) {
      const word = ring.startOf(slot) / 4;
      const isMain = (ring.words[word]! >>> 0) + ring.words[word + 1]! * WORD === main;
      if (isMain && ring.tags[slot] === sub) return slot;
    }
    return -1;
  }
}

const EMPTY = Buffer.alloc(0);
const MAIN_BYTES = 8;
const WORD = 2 ** 32;
/** Records are refused up to this many times the cache's size before they may evict half of it. */
const REFUSED_FACTOR = 8;

/** Leaves out the high word of `main`, since a store's revisions seldom differ only in that. */
function hashOf(main: number, sub: number): number {
  const hash = Math.imul(Math.imul(main, 0x9e3779b1) ^ sub, 0x2c1b3c6d);
  return hash ^ (hash >>> 15);
}
