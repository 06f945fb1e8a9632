import type { Output } from "../http2/output.ts";
import { backedUp } from "../limits.ts";
import type { MessagePart } from "../types.ts";

/**
 * The list is compacted once this many pieces are sent, and at least half of all: otherwise moving
 * the rest costs too much.
 */
const COMPACT_MIN = 256;

/** Pieces may keep alive a buffer of up to this many times their own size. */
const HELD_FACTOR_MAX = 16;

const EMPTY = Buffer.alloc(0);

/**
 * One stream's bytes that wait for a window or the socket, in order.
 *
 * A short slice pins the whole buffer that it came from, which `bytes` does not count: 64 KiB for a
 * 50-byte event. So a queue that backs up copies short slices into its own memory. It doesn't if
 * consecutive slices cover much of one buffer, since many streams may share the same past events.
 */
export class SendQueue {
  #pieces: MessagePart[] = [];
  #first = 0;
  /** Bytes of the first piece that are gone already. */
  #consumed = 0;
  /** The unused part of the buffer for copies. */
  #copySpace = EMPTY;
  /** The buffer of the latest pieces, and their bytes. */
  #run: ArrayBufferLike | undefined;
  #runBytes = 0;
  bytes = 0;

  push(piece: MessagePart): void {
    if (piece.length === 0) return;
    const isBackedUp = this.#pieces.length - this.#first >= backedUp.pieces;
    const isCopied = isBackedUp && piece instanceof Uint8Array && this.#holdsMuchMore(piece);
    if (isCopied) this.#pushCopy(piece);
    else this.#pieces.push(piece);
    this.bytes += piece.length;
  }

  /**
   * Moves `count` bytes (at most `bytes`) to `output`: parts up to `copyBytesMax` are copied, larger
   * ones handed over by reference, and sources write into it.
   */
  moveTo(output: Output, count: number, copyBytesMax: number): void {
    this.bytes -= count;
    for (let left = count; left > 0;) {
      const piece = this.#pieces[this.#first]!;
      const taken = Math.min(left, piece.length - this.#consumed);
      const end = this.#consumed + taken;
      if (!(piece instanceof Uint8Array)) output.appendNext(piece, taken);
      else if (taken <= copyBytesMax) output.appendCopy(piece, this.#consumed, end);
      else output.appendReference(piece.subarray(this.#consumed, end));
      left -= taken;
      this.#consumed = end;
      if (end === piece.length) this.#dropFirst();
    }
  }

  clear(): void {
    this.#pieces = [];
    this.#first = 0;
    this.#consumed = 0;
    this.#copySpace = EMPTY;
    this.#run = undefined;
    this.bytes = 0;
  }

  #holdsMuchMore(piece: Uint8Array): boolean {
    if (piece.length >= backedUp.shortBytes) return false;
    if (piece.length < backedUp.runPieceBytes) return true;
    const { buffer } = piece;
    this.#runBytes = piece.length + (buffer === this.#run ? this.#runBytes : 0);
    this.#run = buffer;
    return buffer.byteLength > HELD_FACTOR_MAX * this.#runBytes;
  }

  /** Consecutive copies become one piece, since a short one's object is larger than its bytes. */
  #pushCopy(piece: Uint8Array): void {
    if (this.#copySpace.length < piece.length)
      this.#copySpace = Buffer.allocUnsafeSlow(backedUp.ownBytes);
    const { buffer, byteOffset } = this.#copySpace;
    this.#copySpace.set(piece);
    this.#copySpace = this.#copySpace.subarray(piece.length);
    const last = this.#pieces.at(-1);
    const joinedBytes = last instanceof Uint8Array && last.buffer === buffer ? last.length : 0;
    if (joinedBytes > 0) this.#pieces.pop();
    this.#pieces.push(Buffer.from(buffer, byteOffset - joinedBytes, joinedBytes + piece.length));
  }

  #dropFirst(): void {
    this.#consumed = 0;
    // Release it now: it may hold megabytes, and a slow client's queue never runs empty.
    this.#pieces[this.#first++] = EMPTY;
    if (this.#first === this.#pieces.length) {
      this.#pieces = [];
      this.#first = 0;
      this.#copySpace = EMPTY;
      this.#run = undefined;
    } else if (this.#first >= COMPACT_MIN && this.#first * 2 >= this.#pieces.length) {
      this.#pieces = this.#pieces.slice(this.#first);
      this.#first = 0;
    }
  }
}
