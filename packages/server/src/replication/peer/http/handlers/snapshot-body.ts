import type { IncomingMessage } from "node:http";
import type { ByteSource } from "@kvorum/backends/recordstream";
import { ByteQueue } from "../../codec/byte-queue.ts";
import { takeLength } from "../../codec/message-stream-codec.ts";
import { PeerError } from "../../peer-error.ts";

/** The body of a snapshot POST, read chunk by chunk and only on demand. */
export class SnapshotBody implements ByteSource {
  readonly #pieces: AsyncIterator<Buffer>;
  /** What came together with the message's end. */
  readonly #queue = new ByteQueue();
  #contentBytes = 0;

  constructor(request: IncomingMessage) {
    this.#pieces = (request as AsyncIterable<Buffer>)[Symbol.asyncIterator]();
  }

  /** Bytes behind the message that were handed out so far. */
  get contentBytes(): number {
    return this.#contentBytes;
  }

  /** The encoded message. @throws PeerError "MALFORMED" when it is cut off or larger than allowed */
  async readHead(bytesMax: number): Promise<Buffer> {
    await this.#fill(8);
    const length = takeLength(this.#queue, bytesMax);
    await this.#fill(length);
    return length === 0 ? Buffer.alloc(0) : this.#queue.take(length);
  }

  async read(count: number): Promise<Buffer> {
    await this.#fill(count);
    return this.#count(this.#queue.take(count));
  }

  async end(): Promise<void> {
    const next = this.#queue.length > 0 ? undefined : await this.#pieces.next();
    if (next?.done !== true) throw new PeerError("MALFORMED", "bytes behind the end");
  }

  /** The rest of the body; once. Throws when the sender goes away before its end. */
  async *db(): AsyncGenerator<Buffer> {
    if (this.#queue.length > 0) yield this.#count(this.#queue.take(this.#queue.length));
    for (;;) {
      const next = await this.#pieces.next();
      if (next.done === true) return;
      yield this.#count(next.value);
    }
  }

  async #fill(bytes: number): Promise<void> {
    while (this.#queue.length < bytes) {
      const next = await this.#pieces.next();
      if (next.done === true) {
        throw new PeerError("MALFORMED", this.#queue.length === 0 ? "EOF" : "unexpected EOF");
      }
      this.#queue.push(next.value);
    }
  }

  #count(piece: Buffer): Buffer {
    this.#contentBytes += piece.length;
    return piece;
  }
}
