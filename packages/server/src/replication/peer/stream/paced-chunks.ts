import type { Writable } from "node:stream";
import { peerLimits } from "../limits.ts";

const CRLF = Buffer.from("\r\n");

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
    for (let at = 0; at < part.length;) {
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

/**
 * Writes one chunk of an HTTP body (RFC 9112, 7.1) with one system call; node:http would make
 * several. Most chunks hold a message or two, which are cheaper to copy than to write part by part.
 * @param chunk its parts, which must not change until `onTaken`, and their total length, at least 1
 */
export function writeChunk(
  socket: Writable,
  chunk: { readonly parts: readonly Buffer[]; readonly bytes: number },
  onTaken: () => void,
): void {
  const { parts, bytes } = chunk;
  const head = `${bytes.toString(16)}\r\n`;
  if (bytes >= peerLimits.referencedDataBytesMin) {
    socket.cork();
    socket.write(head, "latin1");
    for (let i = 0; i < parts.length; i++) socket.write(parts[i]!);
    socket.write(CRLF, onTaken);
    socket.uncork();
    return;
  }
  const whole = Buffer.allocUnsafe(head.length + bytes + CRLF.length);
  let at = 0;
  for (; at < head.length; at++) whole[at] = head.charCodeAt(at);
  for (let i = 0; i < parts.length; i++) {
    whole.set(parts[i]!, at);
    at += parts[i]!.length;
  }
  whole.set(CRLF, at);
  socket.write(whole, onTaken);
}
