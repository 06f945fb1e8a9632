import type { Sink } from "../cli/io.js";

/** What is written in one go. Source: the capacity of a pipe on Linux. */
const WRITE_BYTES = 64 * 1024;

/**
 * Combines many small writes: each write that waits for a pipe's reader holds hundreds of bytes.
 */
export class GatheredSink implements Sink {
  readonly isTerminal: boolean;
  readonly columns: number;
  readonly #sink: Sink;
  readonly #pieces: Uint8Array[] = [];
  /** Comes after the pieces. */
  #text = "";
  /** Roughly: a character of a text counts as one. */
  #bytes = 0;

  constructor(sink: Sink) {
    this.#sink = sink;
    this.isTerminal = sink.isTerminal;
    this.columns = sink.columns;
  }

  write(bytes: string | Uint8Array): void {
    if (typeof bytes === "string") this.#text += bytes;
    else this.#pieces.push(this.#takeText(), bytes);
    this.#bytes += bytes.length;
    if (this.#bytes >= WRITE_BYTES) this.flush();
  }

  flush(): void {
    if (this.#bytes === 0) return;
    this.#bytes = 0;
    this.#sink.write(Buffer.concat([...this.#pieces.splice(0), this.#takeText()]));
  }

  #takeText(): Buffer {
    const bytes = Buffer.from(this.#text);
    this.#text = "";
    return bytes;
  }
}
