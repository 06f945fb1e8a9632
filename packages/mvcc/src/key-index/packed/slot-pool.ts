import { assert } from "@kvorum/base";

/**
 * An off-heap allocator whose slots are identified by small integers. A slot has 32 bytes times a
 * power of two. A block holds slots of one size, or a single slot of 64 KiB or more:
 *
 *     slot = | number of the block (19 bits) | offset in it, in units of 32 bytes (11 bits) |
 *
 * An empty block is freed, unless it is the last one with free slots of its size.
 */
export class SlotPool {
  /** Number 0 is not used, so that no slot is `NO_SLOT`. */
  readonly #blocks: (Block | undefined)[] = [undefined];
  readonly #freeNumbers: number[] = [];
  /** The blocks that have a free slot, by the power of two of their slots. */
  readonly #withFreeSlots: Block[][] = [];

  /** Every slot is below this. */
  get end(): number {
    return this.#blocks.length * BLOCK_UNITS;
  }

  /** A slot of at least `bytes`. Except for its first word, it is zero or as it was when freed. */
  take(bytes: number): number {
    const power = powerOf(bytes);
    this.#withFreeSlots[power] ??= [];
    const withFreeSlots = this.#withFreeSlots[power];
    if (withFreeSlots.length === 0) withFreeSlots.push(this.#addBlock(2 ** power));
    const block = withFreeSlots[withFreeSlots.length - 1]!;
    let slot = block.freed;
    if (slot === NO_SLOT) slot = block.first + (block.usedBytes >> UNIT_BITS);
    else block.freed = block.words[offsetOf(slot) >> 2]!;
    block.usedBytes += block.slotBytes;
    if (block.usedBytes === block.bytes.length) withFreeSlots.pop();
    return slot;
  }

  /** @returns whether its block was freed too */
  free(slot: number): boolean {
    const block = this.#blocks[blockNumberOf(slot)]!;
    const withFreeSlots = this.#withFreeSlots[powerOf(block.slotBytes)]!;
    if (block.usedBytes === block.bytes.length) block.place = withFreeSlots.push(block) - 1;
    block.words[offsetOf(slot) >> 2] = block.freed;
    block.freed = slot;
    block.usedBytes -= block.slotBytes;
    const isSpare = withFreeSlots.length === 1 && block.slotBytes < BLOCK_BYTES;
    if (block.usedBytes > 0 || isSpare) return false;
    const last = withFreeSlots.pop()!;
    if (last !== block) withFreeSlots[block.place] = last;
    last.place = block.place;
    this.#blocks[blockNumberOf(slot)] = undefined;
    this.#freeNumbers.push(blockNumberOf(slot));
    return true;
  }

  /** The memory in which the slot stands, at `offsetOf(slot)`. */
  memoryOf(slot: number): SlotMemory {
    return this.#blocks[blockNumberOf(slot)]!;
  }

  #addBlock(slotBytes: number): Block {
    const number = this.#freeNumbers.pop() ?? this.#blocks.length;
    assert(number < BLOCKS_MAX, "the index has at most 32 GiB of rows, and as much of histories");
    const memory = new ArrayBuffer(Math.max(BLOCK_BYTES, slotBytes));
    this.#blocks[number] = {
      bytes: new Uint8Array(memory),
      words: new Int32Array(memory),
      numbers: new Float64Array(memory),
      slotBytes,
      first: number * BLOCK_UNITS,
      usedBytes: 0,
      freed: NO_SLOT,
      place: 0,
    };
    return this.#blocks[number];
  }
}

/** Three views of one block. */
export interface SlotMemory {
  readonly bytes: Uint8Array;
  readonly words: Int32Array;
  readonly numbers: Float64Array;
  readonly slotBytes: number;
}

interface Block extends SlotMemory {
  readonly first: number;
  usedBytes: number;
  /** The slot that was freed last; its first word names the one before. */
  freed: number;
  /** The block's index in its list of blocks with free slots, while it has any. */
  place: number;
}

export const NO_SLOT = 0;
const UNIT_BITS = 5;
const BLOCK_BITS = 11;
/** The slots of a block are named by so many consecutive numbers. */
export const BLOCK_UNITS = 1 << BLOCK_BITS;
const BLOCK_BYTES = BLOCK_UNITS << UNIT_BITS;
const BLOCKS_MAX = 2 ** 19;

/** In bytes, from the start of its block. */
export function offsetOf(slot: number): number {
  return (slot & (BLOCK_UNITS - 1)) << UNIT_BITS;
}

export function blockNumberOf(slot: number): number {
  return slot >> BLOCK_BITS;
}

function powerOf(bytes: number): number {
  return Math.max(UNIT_BITS, 32 - Math.clz32(bytes - 1));
}
