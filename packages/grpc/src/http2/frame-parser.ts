import { CLIENT_PREFACE, FRAME_HEADER_BYTES } from "./frame.ts";
import { ErrorCode, Http2Error, protocolError } from "./http2-error.ts";

/**
 * Takes the frames of one connection in order. `bytes[start, end)` is the payload. Positional, since
 * an options object for each frame would cost as much as parsing it.
 */
export interface FrameSink {
  onFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): void;
}

const PREFACE = Buffer.from(CLIENT_PREFACE, "latin1");
const EMPTY = Buffer.alloc(0);

/**
 * Splits a connection's bytes into the preface and frames. Whole frames are delivered in place;
 * only a frame that spans chunks is copied. Payloads stay valid as long as they are referenced.
 */
export class FrameParser {
  readonly #sink: FrameSink;
  readonly #frameBytesMax: number;
  #prefaceSeen = 0;
  /** The buffer for an incomplete frame: first sized for its header, then for the whole frame. */
  #partial: Buffer = EMPTY;
  #partialFilled = 0;
  #stopped = false;

  constructor(sink: FrameSink, frameBytesMax: number) {
    this.#sink = sink;
    this.#frameBytesMax = frameBytesMax;
  }

  /** Drops all further input, including the rest of the current chunk. */
  stop(): void {
    this.#stopped = true;
    this.#partial = EMPTY;
  }

  /**
   * Takes the next chunk, or goes on with it from `start`, where an earlier call stopped.
   * @returns the end of the chunk, or where to go on after `framesMax` frames
   * @throws Http2Error for a wrong preface or a frame above the limit, and what the sink throws
   */
  push(chunk: Buffer, start = 0, framesMax = Number.POSITIVE_INFINITY): number {
    let offset = start;
    if (this.#prefaceSeen < PREFACE.length) offset = this.#readPreface(chunk);
    if (this.#partial.length > 0) offset = this.#completePartial(chunk, offset);
    const end = chunk.length;
    for (let left = framesMax; end - offset >= FRAME_HEADER_BYTES && !this.#stopped; left--) {
      if (left <= 0) return offset;
      const length = readLength(chunk, offset);
      if (length > this.#frameBytesMax) throw frameTooLarge(length, this.#frameBytesMax);
      const frameEnd = offset + FRAME_HEADER_BYTES + length;
      if (frameEnd > end) break;
      this.#deliver(chunk, offset, frameEnd);
      offset = frameEnd;
    }
    if (offset < end && !this.#stopped) this.#keepPartial(chunk, offset);
    return end;
  }

  #deliver(bytes: Buffer, offset: number, end: number): void {
    const streamId =
      ((bytes[offset + 5]! & 0x7f) << 24) |
      (bytes[offset + 6]! << 16) |
      (bytes[offset + 7]! << 8) |
      bytes[offset + 8]!;
    const type = bytes[offset + 3]!;
    this.#sink.onFrame(type, bytes[offset + 4]!, streamId, bytes, offset + FRAME_HEADER_BYTES, end);
  }

  #readPreface(chunk: Buffer): number {
    const seen = this.#prefaceSeen;
    const count = Math.min(PREFACE.length - seen, chunk.length);
    if (chunk.compare(PREFACE, seen, seen + count, 0, count) !== 0) {
      throw protocolError("no HTTP/2 preface");
    }
    this.#prefaceSeen += count;
    return count;
  }

  #keepPartial(chunk: Buffer, offset: number): void {
    const available = chunk.length - offset;
    // With a whole header the size of the frame is known (and was checked); else only the header's.
    const size =
      available >= FRAME_HEADER_BYTES
        ? FRAME_HEADER_BYTES + readLength(chunk, offset)
        : FRAME_HEADER_BYTES;
    this.#partial = Buffer.allocUnsafe(size);
    this.#partialFilled = chunk.copy(this.#partial, 0, offset);
  }

  /** Continues the split frame from `chunk[offset..]`. Returns where the next frame begins. */
  #completePartial(chunk: Buffer, offset: number): number {
    let from = this.#fillPartial(chunk, offset);
    if (this.#partialFilled < this.#partial.length) return from;
    const length = readLength(this.#partial, 0);
    if (length > this.#frameBytesMax) throw frameTooLarge(length, this.#frameBytesMax);
    if (this.#partial.length < FRAME_HEADER_BYTES + length) {
      const whole = Buffer.allocUnsafe(FRAME_HEADER_BYTES + length);
      this.#partial.copy(whole);
      this.#partial = whole;
      from = this.#fillPartial(chunk, from);
      if (this.#partialFilled < whole.length) return from;
    }
    const frame = this.#partial;
    this.#partial = EMPTY;
    this.#deliver(frame, 0, frame.length);
    return from;
  }

  #fillPartial(chunk: Buffer, offset: number): number {
    const copied = chunk.copy(this.#partial, this.#partialFilled, offset);
    this.#partialFilled += copied;
    return offset + copied;
  }
}

function readLength(bytes: Buffer, offset: number): number {
  return (bytes[offset]! << 16) | (bytes[offset + 1]! << 8) | bytes[offset + 2]!;
}

function frameTooLarge(length: number, max: number): Http2Error {
  return new Http2Error(ErrorCode.FRAME_SIZE_ERROR, `frame of ${length} bytes, limit ${max}`);
}
