import type { Sink } from "../cli/io.ts";

/** What is written in one go. Source: the capacity of a pipe on Linux. */
const WRITE_BYTES = 64 * 1024;
/** The most that one UTF-16 code unit takes in UTF-8. */
const UTF8_BYTES_MAX = 3;

/**
 * Combines many small writes: each write that waits for a pipe's reader holds hundreds of bytes.
 */
export class GatheredSink implements Sink {
  readonly #sink: Sink;
  readonly #buffer = Buffer.allocUnsafeSlow(WRITE_BYTES);
  #length = 0;
  /** Comes after the buffer's bytes. Joining texts costs less than encoding each. */
  #text = "";

  constructor(sink: Sink) {
    this.#sink = sink;
  }

  get isTerminal(): boolean {
    return this.#sink.isTerminal;
  }

  get columns(): number {
    return this.#sink.columns;
  }

  write(bytes: string | Uint8Array): void {
    if (typeof bytes === "string") {
      this.#text += bytes;
      if (this.#text.length >= WRITE_BYTES) this.flush();
      return;
    }
    if (this.#text !== "") this.#moveText();
    if (this.#length + bytes.length > WRITE_BYTES) this.#flushBuffer();
    if (bytes.length >= WRITE_BYTES) {
      this.#sink.write(bytes);
      return;
    }
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  flush(): void {
    if (this.#text !== "") this.#moveText();
    this.#flushBuffer();
  }

  #moveText(): void {
    const text = this.#text;
    this.#text = "";
    const bytesMax = UTF8_BYTES_MAX * text.length;
    if (this.#length + bytesMax > WRITE_BYTES) this.#flushBuffer();
    if (bytesMax > WRITE_BYTES) this.#sink.write(Buffer.from(text));
    else if (text === "\n") this.#buffer[this.#length++] = 0x0a;
    else this.#length += this.#buffer.write(text, this.#length);
  }

  /** The sink may keep what it is given, so it gets a copy. */
  #flushBuffer(): void {
    if (this.#length === 0) return;
    const bytes = Buffer.from(this.#buffer.subarray(0, this.#length));
    this.#length = 0;
    this.#sink.write(bytes);
  }
}
