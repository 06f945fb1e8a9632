import type { Output } from "./http2/output.js";
import { backedUp } from "./limits.js";
import type { MessagePart } from "./types.js";

/**
 * The list is compacted once this many pieces are sent, and at least half of all: otherwise moving
 * the rest costs too much.
 */
const COMPACT_MIN = 256;

/** Pieces may keep alive a buffer of up to this many times their own size. */
const HELD_FACTOR_MAX = 16;

const NO_ROOM = Buffer.alloc(0);

/**
 * The bytes of one stream that wait for a window or the socket, in order. A short piece keeps alive
 * the whole buffer that it was cut from, which `bytes` does not count: 64 KiB for an event of 50
 * bytes. So a queue that backs up copies short pieces into memory of its own, unless those before
 * them already make up a good part of the same buffer: many streams may share the events of a
 * history.
 */
export class SendQueue {
  #pieces: MessagePart[] = [];
  #first = 0;
  /** Bytes of the first piece that are gone already. */
  #consumed = 0;
  /** What is left of its own memory. */
  #room = NO_ROOM;
  /** The buffer of the latest pieces, and their bytes. */
  #run: ArrayBufferLike | undefined;
  #runBytes = 0;
  bytes = 0;

  push(piece: MessagePart): void {
    if (piece.length === 0) return;
    const isBackedUp = this.#pieces.length - this.#first >= backedUp.pieces;
    const isCopied = isBackedUp && piece instanceof Uint8Array && this.#holdsMuchMore(piece);
    this.#pieces.push(isCopied ? this.#copyOf(piece) : piece);
    this.bytes += piece.length;
  }

  /**
   * Moves `count` bytes (at most `bytes`) to `output`: parts up to `copyBytesMax` are copied, larger
   * ones handed over by reference, and sources write into it.
   */
  moveTo(output: Output, count: number, copyBytesMax: number): void {
    this.bytes -= count;
    for (let left = count; left > 0; ) {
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
    this.#room = NO_ROOM;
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

  #copyOf(piece: Uint8Array): Buffer {
    if (this.#room.length < piece.length) this.#room = Buffer.allocUnsafeSlow(backedUp.ownBytes);
    const copy = this.#room.subarray(0, piece.length);
    this.#room = this.#room.subarray(piece.length);
    copy.set(piece);
    return copy;
  }

  #dropFirst(): void {
    this.#consumed = 0;
    // The queue of a slow client is refilled before it is empty, and a piece may have megabytes.
    this.#pieces[this.#first++] = NO_ROOM;
    if (this.#first === this.#pieces.length) {
      this.#pieces = [];
      this.#first = 0;
      this.#room = NO_ROOM;
      this.#run = undefined;
    } else if (this.#first >= COMPACT_MIN && this.#first * 2 >= this.#pieces.length) {
      this.#pieces = this.#pieces.slice(this.#first);
      this.#first = 0;
    }
  }
}
