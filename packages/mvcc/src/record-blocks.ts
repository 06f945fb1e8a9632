import { limits } from "./limits.js";

interface Block {
  readonly bytes: Buffer;
  usedBytes: number;
  /** Pieces that have not been given back. */
  pieces: number;
}

/**
 * Reused memory for the write buffer's large records. A record waits for its commit, so an
 * allocation of its own would grow old, and only a full garbage collection would free it.
 *
 * Pieces are cut from a block in order and come back in about that order. A block is used again
 * when all of its pieces are back.
 */
export class RecordBlocks {
  readonly #blocks = new WeakMap<ArrayBufferLike, Block>();
  readonly #spare: Block[] = [];
  #current: Block | undefined;

  /** Of undefined content. @param length a multiple of 4, as the piece's offset then is */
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

  /** Nobody may still hold a view of the piece. @returns false if it is not from a block */
  giveBack(piece: Buffer): boolean {
    const block = this.#blocks.get(piece.buffer);
    if (block === undefined) return false;
    if (--block.pieces > 0) return true;
    block.usedBytes = 0;
    const hasRoom = this.#spare.length < limits.recordBlocks.spareMax;
    if (block !== this.#current && hasRoom) this.#spare.push(block);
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
