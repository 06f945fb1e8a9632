import type { Writable } from "node:stream";
import { peerLimits } from "../limits.js";
import { writeChunk } from "./write-chunk.js";

/** Encoded messages. The parts may not change until they are taken. */
export interface Chunk {
  readonly parts: readonly Buffer[];
  readonly bytes: number;
  /** How many messages count as taken with it. */
  readonly messages: number;
}

/**
 * Feeds chunks to a socket as fast as it takes them, splitting long ones. Node merges all pending
 * writes into one and reports only its completion, so a slow link would otherwise look dead.
 */
export class PacedChunks {
  readonly #socket: Writable;
  readonly #onTaken: (chunk: Chunk) => void;
  readonly #waiting: Chunk[] = [];
  #handedBytes = 0;

  /** @param onTaken told of each chunk or piece, in their order */
  constructor(socket: Writable, onTaken: (chunk: Chunk) => void) {
    this.#socket = socket;
    this.#onTaken = onTaken;
  }

  write(chunk: Chunk): void {
    if (chunk.bytes <= peerLimits.streamPieceBytes) this.#waiting.push(chunk);
    else for (const piece of piecesOf(chunk)) this.#waiting.push(piece);
    this.#handOver(peerLimits.streamPieceBytes);
  }

  /** Before the stream ends. */
  handOverAll(): void {
    this.#handOver(Number.POSITIVE_INFINITY);
  }

  #handOver(bytesMax: number): void {
    while (this.#handedBytes < bytesMax && !this.#socket.destroyed) {
      const chunk = this.#waiting.shift();
      if (chunk === undefined) return;
      this.#handedBytes += chunk.bytes;
      writeChunk(this.#socket, chunk, () => {
        this.#handedBytes -= chunk.bytes;
        this.#onTaken(chunk);
        this.#handOver(peerLimits.streamPieceBytes);
      });
    }
  }
}

function* piecesOf({ parts, bytes, messages }: Chunk): Generator<Chunk, void> {
  let piece: Buffer[] = [];
  let pieceBytes = 0;
  let leftBytes = bytes;
  for (const part of parts) {
    for (let at = 0; at < part.length; ) {
      const some = part.subarray(at, at + peerLimits.streamPieceBytes - pieceBytes);
      piece.push(some);
      at += some.length;
      pieceBytes += some.length;
      leftBytes -= some.length;
      if (pieceBytes < peerLimits.streamPieceBytes && leftBytes > 0) continue;
      yield { parts: piece, bytes: pieceBytes, messages: leftBytes === 0 ? messages : 0 };
      piece = [];
      pieceBytes = 0;
    }
  }
}
