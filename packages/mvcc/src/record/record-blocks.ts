import { limits } from "../limits.ts";

interface Block {
  readonly bytes: Buffer;
  usedBytes: number;
  /** The number of chunks in use. */
  pieces: number;
}

/**
 * Pooled memory for the write buffer's large records. A record lives until its commit, so its own
 * allocation would be promoted, and only a full garbage collection would free it.
 *
 * Chunks are cut from a block in order and returned in about that order. A block is reused once all
 * of its chunks are back.
 */
export class RecordBlocks {
  readonly #blocks = new WeakMap<ArrayBufferLike, Block>();
  readonly #spare: Block[] = [];
  #current: Block | undefined;

  /** The bytes are not zeroed. @param length a multiple of 4, which keeps chunks aligned */
  take(length: number): Buffer {
    const { bytes: blockBytes } = limits.recordBlocks;
    if (length > blockBytes) return Buffer.allocUnsafeSlow(length);
    if (this.#current === undefined || this.#current.usedBytes + length > blockBytes) {
      this.#current = this.#spare.pop() ?? this.#allocate();
    }
    const block = this.#current;
    block.pieces++;
    block.usedBytes += length;
    return block.bytes.subarray(block.usedBytes - length, block.usedBytes);
  }

  /** No view of the chunk may remain in use. @returns false if it is not from a block */
  giveBack(chunk: Buffer): boolean {
    const block = this.#blocks.get(chunk.buffer);
    if (block === undefined) return false;
    if (--block.pieces > 0) return true;
    block.usedBytes = 0;
    const canPool = this.#spare.length < limits.recordBlocks.spareMax;
    if (block !== this.#current && canPool) this.#spare.push(block);
    return true;
  }

  /** Keeps no block but those that are in use. */
  clear(): void {
    this.#spare.length = 0;
    this.#current = undefined;
  }

  #allocate(): Block {
    const bytes = Buffer.allocUnsafeSlow(limits.recordBlocks.bytes);
    const block = { bytes, usedBytes: 0, pieces: 0 };
    this.#blocks.set(bytes.buffer, block);
    return block;
  }
}
