import type { Socket } from "node:net";
import type { MessagePart, MessageSource } from "../types.ts";

const EMPTY = Buffer.alloc(0);
/** A chunk with less free space than this is not reused until its writes are done. */
const REUSE_BYTES_MIN = 4096;
/** Idle chunks kept for the next connection that has output. */
const IDLE_CHUNKS_MAX = 128;
/** Chunks that are written into at one time. */
const HELD_CHUNKS_MAX = 64;

/**
 * A pooled output buffer. The bytes below `offset` are in use.
 * ```
 *   held by an output --give--> idle (in the pool) --take--> held
 *                      `------> loose (too full) --last write done--> idle, empty again
 * ```
 */
interface Chunk {
  readonly bytes: Buffer;
  offset: number;
  /** The number of its slices that wait for a socket or are being written. */
  pieces: number;
  state: "held" | "idle" | "loose";
  /** While it is held: its holder's slot in the pool. */
  place: number;
}

/**
 * The chunks that a server's connections write their output into. A connection holds a chunk only
 * while it has output for this turn, so a thousand idle connections cost none. If a thousand have
 * output in the same turn, the earliest pass their partly used chunks on: a chunk each would take
 * 64 MiB of fresh memory for a few hundred bytes per connection.
 *
 * Bytes below a chunk's offset belong to writes in flight. Once those are done, the chunk is reused
 * from its start. Fresh memory for every 64 KiB of output would count against the heap limit and
 * make the garbage collector mark the whole heap again and again.
 */
export class ChunkPool {
  readonly #chunkBytes: number;
  readonly #idle: Chunk[] = [];
  /** The outputs that hold a chunk: a ring, in the order in which they took one. */
  readonly #holders: (Output | undefined)[] = new Array(HELD_CHUNKS_MAX).fill(undefined);
  #nextSlot = 0;

  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
  }

  take(bytesMin: number, holder: Output): Chunk {
    const place = this.#nextSlot;
    this.#nextSlot = (place + 1) % HELD_CHUNKS_MAX;
    this.#holders[place]?.passOn();
    this.#holders[place] = holder;
    // The first idle chunk is usually the one that the holder just returned as too full.
    while (bytesMin <= this.#chunkBytes && this.#idle.length > 0) {
      const idle = this.#idle.pop()!;
      if (idle.bytes.length - idle.offset >= bytesMin) {
        idle.state = "held";
        idle.place = place;
        return idle;
      }
      this.#putAway(idle, bytesMin);
    }
    const bytes = Buffer.allocUnsafeSlow(Math.max(this.#chunkBytes, bytesMin));
    return { bytes, offset: 0, pieces: 0, state: "held", place };
  }

  /** The holder has nothing more to write into `chunk`. */
  give(chunk: Chunk): void {
    this.#holders[chunk.place] = undefined;
    if (chunk.pieces === 0) chunk.offset = 0;
    this.#putAway(chunk, REUSE_BYTES_MIN);
  }

  /** A slice of `chunk` has been written to the kernel. */
  written(chunk: Chunk): void {
    chunk.pieces--;
    if (chunk.pieces > 0 || chunk.state === "held") return;
    chunk.offset = 0;
    if (chunk.state === "loose") this.#putAway(chunk, REUSE_BYTES_MIN);
  }

  #putAway(chunk: Chunk, bytesMin: number): void {
    const hasSpace = chunk.bytes.length - chunk.offset >= bytesMin;
    const isIdle =
      hasSpace && chunk.bytes.length === this.#chunkBytes && this.#idle.length < IDLE_CHUNKS_MAX;
    chunk.state = isIdle ? "idle" : "loose";
    if (isIdle) this.#idle.push(chunk);
  }
}

/**
 * The output of one connection that has not been handed to its socket yet. A writer calls
 * `reserve`, writes into `bytes` from `offset` on and moves `offset` forward.
 */
export class Output {
  readonly #pool: ChunkPool;
  /** The memory of `#chunk`. */
  bytes: Buffer = EMPTY;
  offset = 0;
  #chunk: Chunk | undefined;
  #start = 0;
  #sealed: Uint8Array[] = [];
  #sealedBytes = 0;
  /** The chunk of each sealed piece, one entry per piece. */
  #chunks: Chunk[] = [];
  /** The chunks of each write that is not done yet, in order. */
  #writing: Chunk[][] = [];
  /** Writes known to be done whose callbacks are still to come. */
  #callbacksOwed = 0;
  #hasFailed = false;

  constructor(pool: ChunkPool) {
    this.#pool = pool;
  }

  get pendingBytes(): number {
    return this.#sealedBytes + this.offset - this.#start;
  }

  /** Reserves `count` contiguous bytes. */
  reserve(count: number): void {
    if (this.bytes.length - this.offset < count) this.#renew(count);
  }

  /** Appends `piece` without copying it; it must not change any more. */
  appendReference(piece: Uint8Array): void {
    this.#seal();
    this.#sealed.push(piece);
    this.#sealedBytes += piece.length;
  }

  appendCopy(piece: Uint8Array, start: number, end: number): void {
    const count = end - start;
    this.reserve(count);
    const { bytes, offset } = this;
    if (count <= 64) {
      for (let i = 0; i < count; i++) bytes[offset + i] = piece[start + i]!;
    } else {
      bytes.set(start === 0 && end === piece.length ? piece : piece.subarray(start, end), offset);
    }
    this.offset = offset + count;
  }

  /** The next `count` bytes of a source. */
  appendNext(source: MessageSource, count: number): void {
    for (let left = count; left > 0;) {
      this.reserve(Math.min(left, REUSE_BYTES_MIN));
      const part = Math.min(left, this.bytes.length - this.offset);
      source.copyNext(this.bytes, this.offset, part);
      this.offset += part;
      left -= part;
    }
  }

  /** The whole of a part, copied. */
  appendPart(part: MessagePart): void {
    if (part instanceof Uint8Array) this.appendCopy(part, 0, part.length);
    else this.appendNext(part, part.length);
  }

  /** Hands everything to the socket in one write. */
  flushTo(socket: Socket): void {
    this.passOn();
    const sealed = this.#sealed;
    if (sealed.length === 0) return;
    this.#sealed = [];
    this.#sealedBytes = 0;
    this.#writing.push(this.#chunks);
    this.#chunks = [];
    const last = sealed.length - 1;
    if (last === 0) {
      socket.write(sealed[0]!, this.#onWritten);
    } else {
      socket.cork();
      for (let i = 0; i < last; i++) socket.write(sealed[i]!);
      socket.write(sealed[last]!, this.#onWritten);
      socket.uncork();
    }
    // After a socket error the kernel may still read this memory, so it is not used again.
    if (socket.writableLength === 0 && !socket.destroyed) this.#recycleAll();
  }

  /** Returns the chunk to the pool, so that other connections can use its free space. */
  passOn(): void {
    this.#seal();
    this.#release();
  }

  clear(): void {
    this.passOn();
    this.#sealed = [];
    this.#sealedBytes = 0;
    for (const chunk of this.#chunks) this.#pool.written(chunk);
    this.#chunks = [];
  }

  /**
   * The kernel took everything at once, so recycle without waiting for the callbacks at the end of
   * the turn. The next connection then writes into memory that is still in the CPU cache.
   */
  #recycleAll(): void {
    const writing = this.#writing;
    this.#callbacksOwed += writing.length;
    for (let i = 0; i < writing.length; i++) this.#recycle(writing[i]!);
    writing.length = 0;
  }

  #recycle(chunks: readonly Chunk[]): void {
    if (this.#hasFailed) return;
    for (const chunk of chunks) this.#pool.written(chunk);
  }

  /**
   * Writes complete in order. After a failure the memory may still be read, so it is not reused.
   */
  readonly #onWritten = (error?: Error | null): void => {
    if (error !== undefined && error !== null) this.#hasFailed = true;
    if (this.#callbacksOwed > 0) {
      this.#callbacksOwed--;
      return;
    }
    const chunks = this.#writing.shift();
    if (chunks !== undefined) this.#recycle(chunks);
  };

  #seal(): void {
    const chunk = this.#chunk;
    if (chunk === undefined || this.offset === this.#start) return;
    this.#sealed.push(this.bytes.subarray(this.#start, this.offset));
    this.#sealedBytes += this.offset - this.#start;
    this.#start = this.offset;
    chunk.pieces++;
    this.#chunks.push(chunk);
  }

  #release(): void {
    const chunk = this.#chunk;
    if (chunk === undefined) return;
    chunk.offset = this.offset;
    this.#pool.give(chunk);
    this.#chunk = undefined;
    this.bytes = EMPTY;
    this.offset = 0;
    this.#start = 0;
  }

  #renew(count: number): void {
    this.passOn();
    const chunk = this.#pool.take(count, this);
    this.#chunk = chunk;
    this.bytes = chunk.bytes;
    this.offset = chunk.offset;
    this.#start = chunk.offset;
  }
}
