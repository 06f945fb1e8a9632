import { limits } from "../limits.ts";
import { RecordBlocks } from "./record-blocks.ts";
import { Slab as CopySlab, MAPPED_BYTES } from "./slab.ts";

/** A record as `bytes[start, end)`. */
export interface RecordBytes {
  bytes: Buffer;
  start: number;
  end: number;
}

/** A record in an arena. `start` is a multiple of 4, and `words` a view of the same memory. */
export interface RecordLocation extends RecordBytes {
  words: Int32Array;
}

interface Slab {
  readonly bytes: Buffer;
  readonly words: Int32Array;
}

/**
 * The memory of many records of about the same age, outside the heap:
 *
 *   slabs  | length (4) | record, padded to a multiple of 4 | length | ... |     64 KiB each
 *
 * A large record has a slab of its own length, from `RecordBlocks`.
 *
 * A record is identified by a numeric address: an object for each would cost as much as the record,
 * and the collector would copy it twice before it dies. `release` returns the slabs to the pool to
 * be overwritten, so nobody may still hold a view of them.
 */
export class RecordArena {
  readonly #pool: SlabPool;
  readonly #slabs: Slab[] = [];
  /** The slab that takes small records, and how much of it is used. */
  #current = 0;
  #used = SLAB_BYTES;
  readonly #location: RecordLocation = { bytes: EMPTY, words: NO_WORDS, start: 0, end: 0 };

  constructor(pool: SlabPool) {
    this.#pool = pool;
  }

  /** Reserves `length` bytes for a record. @returns its address, which `place` resolves */
  reserve(length: number): number {
    const bytes = (HEAD_BYTES + length + 3) & -4;
    let index = this.#current;
    let at = 0;
    if (bytes > LARGE_BYTES) index = this.#slabs.push(this.#pool.takeLarge(bytes)) - 1;
    else {
      if (this.#used + bytes > SLAB_BYTES) {
        index = this.#slabs.push(this.#pool.take()) - 1;
        this.#current = index;
        this.#used = 0;
      }
      at = this.#used;
      this.#used += bytes;
    }
    this.#slabs[index]!.words[at >>> 2] = length;
    return index * SLAB_BYTES + at;
  }

  /** The object is reused: read it before the next call. */
  place(address: number): RecordLocation {
    // It may have more than 32 bits: one revision may delete any number of long keys.
    const { bytes, words } = this.#slabs[Math.floor(address / SLAB_BYTES)]!;
    const at = address & (SLAB_BYTES - 1);
    const place = this.#location;
    place.bytes = bytes;
    place.words = words;
    place.start = at + HEAD_BYTES;
    place.end = at + HEAD_BYTES + words[at >>> 2]!;
    return place;
  }

  /** Valid until `settle` or `release`. */
  view(address: number): Buffer {
    const { bytes, start, end } = this.place(address);
    return bytes.subarray(start, end);
  }

  /**
   * As `copyOf`, for a record kept as long as the arena: a copy in Node's buffer pool would keep the
   * whole pool alive.
   */
  lastingCopy(address: number): Buffer {
    const { bytes, start, end } = this.place(address);
    const copy = this.#pool.copies.take(end - start);
    bytes.copy(copy, 0, start, end);
    return copy;
  }

  /** Call it after the last record. A mostly empty slab is copied and returned to the pool. */
  settle(): void {
    const slab = this.#slabs[this.#current];
    if (slab === undefined || this.#used * 2 > SLAB_BYTES) return;
    const exact = createSlab(this.#used);
    slab.bytes.copy(exact.bytes, 0, 0, this.#used);
    this.#slabs[this.#current] = exact;
    this.#used = SLAB_BYTES;
    this.#pool.giveBack(slab);
  }

  release(): void {
    for (const slab of this.#slabs) this.#pool.giveBack(slab);
    this.#slabs.length = 0;
    this.#used = SLAB_BYTES;
  }
}

/** A copy that the caller owns. */
export function copyOf({ bytes, start, end }: RecordBytes): Buffer {
  const copy = Buffer.allocUnsafe(end - start);
  bytes.copy(copy, 0, start, end);
  return copy;
}

/** A pool of a few megabytes of spare slabs. */
export class SlabPool {
  /** For the long-lived copies of its arenas. */
  readonly copies = new CopySlab();
  readonly #spare: Slab[] = [];
  readonly #blocks = new RecordBlocks();
  #memory = EMPTY;
  #cutBytes = 0;

  /** The slab is not zeroed. */
  take(): Slab {
    return this.#spare.pop() ?? this.#cut();
  }

  /** For one large record. @param bytes a multiple of 4 */
  takeLarge(bytes: number): Slab {
    return slabOf(this.#blocks.take(bytes));
  }

  /** Cuts a slab from a larger allocation, which is freed once all of its slabs are. */
  #cut(): Slab {
    if (this.#cutBytes === this.#memory.length) {
      this.#memory = Buffer.allocUnsafeSlow(MAPPED_BYTES);
      this.#cutBytes = 0;
    }
    const start = this.#cutBytes;
    this.#cutBytes += SLAB_BYTES;
    return slabOf(this.#memory.subarray(start, this.#cutBytes));
  }

  giveBack(slab: Slab): void {
    if (this.#blocks.giveBack(slab.bytes)) return;
    if (slab.bytes.length !== SLAB_BYTES || this.#spare.length === limits.spareSlabsMax) return;
    this.#spare.push(slab);
  }

  /** Drops all spare slabs. */
  clear(): void {
    this.#spare.length = 0;
    this.#blocks.clear();
  }
}

const SLAB_BYTES = 2 ** 16;
const HEAD_BYTES = 4;
/** Above this size, a record would leave too much of a slab's end unused. */
const LARGE_BYTES = 8 * 1024;
const EMPTY = Buffer.alloc(0);
const NO_WORDS = new Int32Array(0);

/** @param bytes a multiple of 4 */
function createSlab(bytes: number): Slab {
  return slabOf(Buffer.allocUnsafeSlow(bytes));
}

function slabOf(bytes: Buffer): Slab {
  return { bytes, words: new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4) };
}
