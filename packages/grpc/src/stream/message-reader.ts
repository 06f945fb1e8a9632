/**
 * The gRPC message, https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md:
 *
 *     +------------------+-------------------------+----------- - -
 *     | compressed (0/1) | length (32 bit, big end)|  message
 *     +------------------+-------------------------+----------- - -
 */
export const MESSAGE_PREFIX_BYTES = 5;

/** What to do with the messages of one stream. */
export interface MessageSink<Target> {
  /**
   * A prefix was read, before any of its message is stored.
   * @returns false to stop: the call is over
   */
  onPrefix(target: Target, flag: number, length: number): boolean;
  /** @returns false to stop: the call is over */
  onMessage(target: Target, flag: number, message: Buffer): boolean;
  /** Whether to preallocate well beyond the bytes received, which saves copies. */
  mayReserve(target: Target): boolean;
}

/** A message up to this length gets all its memory at once. */
const WHOLE_BYTES_MAX = 16 * 1024;
/** A message that may preallocate takes up to this many times the bytes received. */
const RESERVE_FACTOR = 8;
const NO_BYTES = Buffer.alloc(0);

/**
 * A partly received message. Memory grows with the bytes that have arrived, not with the length in
 * the prefix, so announcing a large message costs the server nothing.
 */
export class MessageReader {
  readonly #prefix: Buffer = Buffer.alloc(MESSAGE_PREFIX_BYTES);
  #prefixFilled = 0;
  #body: Buffer | undefined;
  #bodyFilled = 0;
  #flag = 0;
  #length = 0;

  /** Bytes stored. */
  get heldBytes(): number {
    return this.#body === undefined ? 0 : this.#body.length;
  }

  /**
   * Takes `bytes[start, end)` up to the end of the message at most.
   * @returns the offset after what was taken, or -1 to stop
   */
  take<Target>(
    bytes: Buffer,
    start: number,
    end: number,
    sink: MessageSink<Target>,
    target: Target,
  ): number {
    let offset = start;
    if (this.#body === undefined) {
      offset += this.#fill(this.#prefix, this.#prefixFilled, bytes, offset, end);
      this.#prefixFilled += offset - start;
      if (this.#prefixFilled < MESSAGE_PREFIX_BYTES) return offset;
      this.#flag = this.#prefix[0]!;
      this.#length = this.#prefix.readUInt32BE(1);
      if (!sink.onPrefix(target, this.#flag, this.#length)) return -1;
      this.#body = this.#length <= WHOLE_BYTES_MAX ? Buffer.allocUnsafe(this.#length) : NO_BYTES;
    }
    return this.#takeBody(bytes, offset, end, sink, target);
  }

  #takeBody<Target>(
    bytes: Buffer,
    start: number,
    end: number,
    sink: MessageSink<Target>,
    target: Target,
  ): number {
    const count = Math.min(end - start, this.#length - this.#bodyFilled);
    const needed = this.#bodyFilled + count;
    if (needed > this.#body!.length) this.#growTo(needed, sink.mayReserve(target));
    const body = this.#body!;
    bytes.copy(body, this.#bodyFilled, start, start + count);
    this.#bodyFilled += count;
    if (this.#bodyFilled < this.#length) return start + count;
    this.#reset();
    return sink.onMessage(target, this.#flag, body) ? start + count : -1;
  }

  get isEmpty(): boolean {
    return this.#body === undefined && this.#prefixFilled === 0;
  }

  #growTo(needed: number, mayReserve: boolean): void {
    const step = mayReserve ? longStepOf(needed, this.#length) : stepOf(needed);
    const grown = Buffer.allocUnsafe(Math.min(this.#length, step));
    this.#body!.copy(grown, 0, 0, this.#bodyFilled);
    this.#body = grown;
  }

  #fill(into: Buffer, filled: number, bytes: Buffer, start: number, end: number): number {
    return bytes.copy(into, filled, start, Math.min(end, start + into.length - filled));
  }

  #reset(): void {
    this.#prefixFilled = 0;
    this.#body = undefined;
    this.#bodyFilled = 0;
  }
}

/** The next power of two, so that a full window takes no more memory than its size. */
function stepOf(bytes: number): number {
  return 2 ** (32 - Math.clz32(bytes - 1));
}

/** Counts down from the message's length, so that all steps before the last add only a seventh. */
function longStepOf(bytes: number, messageBytes: number): number {
  let step = messageBytes;
  while (step > bytes * RESERVE_FACTOR) step = Math.ceil(step / RESERVE_FACTOR);
  return step;
}
