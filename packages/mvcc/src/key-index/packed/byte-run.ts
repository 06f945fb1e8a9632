/**
 * A growable byte buffer. It appends parts of keys, which are so short that a loop copies them
 * faster than a call into Node.
 */
export class ByteRun {
  /** Valid up to `length`. The Buffer is replaced when it grows. */
  bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  length = 0;

  /** Copies `from[start, end)`. */
  add(from: Uint8Array, start: number, end: number): void {
    const bytes = this.reserve(end - start);
    let to = this.length;
    for (let at = start; at < end; at++) bytes[to++] = from[at]!;
    this.length = to;
  }

  /** The text from `start` on, one character a byte. */
  addText(text: string, start = 0): void {
    const bytes = this.reserve(text.length - start);
    let to = this.length;
    for (let at = start; at < text.length; at++) bytes[to++] = text.charCodeAt(at);
    this.length = to;
  }

  /** Adds its own bytes of `[start, end)` again. */
  repeat(start: number, end: number): void {
    this.reserve(end - start).copyWithin(this.length, start, end);
    this.length += end - start;
  }

  /** @returns `bytes`, with space for `count` more */
  reserve(count: number): Buffer {
    if (this.length + count <= this.bytes.length) return this.bytes;
    const grown = Buffer.allocUnsafeSlow(Math.max(2 * this.bytes.length, this.length + count));
    this.bytes.copy(grown, 0, 0, this.length);
    this.bytes = grown;
    return grown;
  }
}

const INITIAL_BYTES = 1_024;
