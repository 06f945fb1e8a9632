import { Flag, FRAME_BYTES_MIN, FRAME_HEADER_BYTES, FrameType } from "@kvorum/grpc/http2";
import { BenchError } from "../bench-error.ts";

/** `bytes[start, end)` is the payload, which is valid only during the call. */
export type OnFrame = (
  type: number,
  flags: number,
  streamId: number,
  bytes: Buffer,
  start: number,
  end: number,
) => void;

/**
 * Splits a server's bytes into frames. If a read ends within a DATA frame, each part is delivered
 * as a frame of its own, so large responses allocate nothing.
 *
 * The server's `FrameParser` copies such a frame into fresh memory. With TLS that would be nearly
 * every large frame, and V8 starts a full collection for every few dozen megabytes of them.
 */
export class FrameReader {
  readonly #onFrame: OnFrame;
  /** Collects a header that spans reads. */
  readonly #header = Buffer.alloc(FRAME_HEADER_BYTES);
  #headerBytes = 0;
  /** The parts so far of a frame that must be delivered whole. */
  #parts: Buffer[] = [];
  /** The bytes that the current frame's payload still lacks; -1 between frames. */
  #leftBytes = -1;
  #type = 0;
  #flags = 0;
  #streamId = 0;

  constructor(onFrame: OnFrame) {
    this.#onFrame = onFrame;
  }

  /** Takes `bytes[0, end)`. @throws BenchError "PROTOCOL" for a frame above the limit */
  push(bytes: Buffer, end: number): void {
    for (let at = 0; at < end;) {
      if (this.#leftBytes < 0) at = this.#readHeader(bytes, at, end);
      if (this.#leftBytes >= 0) at = this.#readPayload(bytes, at, end);
    }
  }

  #readHeader(bytes: Buffer, at: number, end: number): number {
    if (this.#headerBytes === 0 && end - at >= FRAME_HEADER_BYTES) {
      this.#begin(bytes, at);
      return at + FRAME_HEADER_BYTES;
    }
    const copied = bytes.copy(this.#header, this.#headerBytes, at, end);
    this.#headerBytes = (this.#headerBytes + copied) % FRAME_HEADER_BYTES;
    if (this.#headerBytes === 0) this.#begin(this.#header, 0);
    return at + copied;
  }

  #begin(header: Buffer, at: number): void {
    const length = (header[at]! << 16) | (header[at + 1]! << 8) | header[at + 2]!;
    if (length > FRAME_BYTES_MIN) {
      throw new BenchError("PROTOCOL", `frame of ${length} bytes, limit ${FRAME_BYTES_MIN}`);
    }
    this.#leftBytes = length;
    this.#type = header[at + 3]!;
    this.#flags = header[at + 4]!;
    this.#streamId = header.readInt32BE(at + 5) & 0x7fffffff;
  }

  #readPayload(bytes: Buffer, at: number, end: number): number {
    const [type, flags, streamId] = [this.#type, this.#flags, this.#streamId];
    const payloadEnd = at + this.#leftBytes;
    if (payloadEnd > end) {
      this.#leftBytes = payloadEnd - end;
      if (type === FrameType.DATA && (flags & Flag.PADDED) === 0) {
        this.#onFrame(type, Flag.NONE, streamId, bytes, at, end);
      } else this.#parts.push(Buffer.from(bytes.subarray(at, end)));
      return end;
    }
    this.#leftBytes = -1;
    if (this.#parts.length === 0) this.#onFrame(type, flags, streamId, bytes, at, payloadEnd);
    else {
      const whole = Buffer.concat([...this.#parts, bytes.subarray(at, payloadEnd)]);
      this.#parts = [];
      this.#onFrame(type, flags, streamId, whole, 0, whole.length);
    }
    return payloadEnd;
  }
}
