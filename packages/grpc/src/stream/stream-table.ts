import { randomBytes } from "node:crypto";

/**
 * The open streams of a connection, by id: a hash table with linear probing.
 *
 * Not a `Map`: V8 replaces a Map's internal table every few dozen calls, and the dead table keeps
 * its streams alive until the old generation is collected. Nearly every call would then survive the
 * cheap young-generation collections.
 */
export class StreamTable<S extends { readonly id: number }> {
  #slots: (S | undefined)[] = new Array<S | undefined>(FIRST_SLOTS).fill(undefined);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): S | undefined {
    return this.#slots[this.#slotOf(id)];
  }

  /** `stream` has an id that no other stream here has. */
  add(stream: S): void {
    this.#size++;
    if (this.#size * 2 > this.#slots.length) this.#resize(this.#slots.length * 2);
    this.#slots[this.#slotOf(stream.id)] = stream;
  }

  /** Does nothing when the stream is not here. */
  delete(id: number): void {
    const slots = this.#slots;
    let gap = this.#slotOf(id);
    if (slots[gap] === undefined) return;
    this.#size--;
    const mask = slots.length - 1;
    // Shift back each later entry whose home slot is at or before the gap.
    for (let at = (gap + 1) & mask; ; at = (at + 1) & mask) {
      const stream = slots[at];
      if (stream === undefined) break;
      if (((at - homeOf(stream.id, mask)) & mask) < ((at - gap) & mask)) continue;
      slots[gap] = stream;
      gap = at;
    }
    slots[gap] = undefined;
    if (this.#size * 8 < slots.length && slots.length > SLOTS_MIN) this.#resize(slots.length / 2);
  }

  /** The open streams, in no order. */
  values(): S[] {
    return this.#slots.filter((stream) => stream !== undefined);
  }

  /** The slot that holds the stream, or the free slot where it would go. */
  #slotOf(id: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let at = homeOf(id, mask); ; at = (at + 1) & mask) {
      const stream = slots[at];
      if (stream === undefined || stream.id === id) return at;
    }
  }

  #resize(length: number): void {
    const old = this.#slots;
    this.#slots = new Array<S | undefined>(length).fill(undefined);
    for (const stream of old)
      if (stream !== undefined) this.#slots[this.#slotOf(stream.id)] = stream;
  }
}

/** Powers of two. Most connections never have more than a few streams. */
const FIRST_SLOTS = 8;
/** A table that has grown shrinks no further, or a busy one would be resized all the time. */
const SLOTS_MIN = 128;

/** Odd, and random per process, so that a client can't choose ids that collide. */
const MULTIPLIER = randomBytes(4).readUInt32LE(0) | 1;

function homeOf(id: number, mask: number): number {
  const product = Math.imul(id, MULTIPLIER);
  return (product ^ (product >>> 16)) & mask;
}
