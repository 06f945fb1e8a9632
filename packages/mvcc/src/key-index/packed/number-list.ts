/**
 * A growing list of whole numbers from 0 on. Full blocks lie outside the heap, each in the
 * narrowest type that holds it; a short list is a plain array.
 */
export class NumberList {
  readonly #blocks: (Uint8Array | Uint32Array | Float64Array)[] = [];
  readonly #last: number[] = [];
  #lastMax = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** How many numbers the plain array has room for. */
  get lengthOnHeap(): number {
    return this.#last.length;
  }

  push(number: number): void {
    this.#last[this.#length++ % BLOCK_NUMBERS] = number;
    if (number > this.#lastMax) this.#lastMax = number;
    if (this.#length % BLOCK_NUMBERS !== 0) return;
    const max = this.#lastMax;
    const Block = max < 2 ** 8 ? Uint8Array : max < 2 ** 32 ? Uint32Array : Float64Array;
    this.#blocks.push(new Block(this.#last));
    this.#lastMax = 0;
  }

  /** @param index from 0 to below `length` */
  at(index: number): number {
    const number = index >>> BLOCK_BITS;
    const offset = index % BLOCK_NUMBERS;
    return number < this.#blocks.length ? this.#blocks[number]![offset]! : this.#last[offset]!;
  }
}

const BLOCK_BITS = 13;
const BLOCK_NUMBERS = 1 << BLOCK_BITS;
