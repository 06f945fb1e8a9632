import {
  VARINT_BYTES_MAX,
  varintEnd,
  varintValue64,
  writeVarint,
  writeVarint64,
} from "@kvorum/base";
import { ByteRun } from "../../key-index/packed/byte-run.ts";

/** Encodes a sequence of numbers and texts for `PayloadReader`. */
export class PayloadWriter {
  /** For whoever writes a text in pieces, behind its length. */
  readonly characters = new ByteRun();

  get length(): number {
    return this.characters.length;
  }

  /** @param value a safe integer, not negative */
  number(value: number): void {
    const run = this.characters;
    const bytes = run.reserve(VARINT_BYTES_MAX);
    if (value < 0x80) bytes[run.length++] = value;
    else run.length = writeVarint(bytes, run.length, value);
  }

  /** @param value a signed 64-bit number */
  number64(value: bigint): void {
    const run = this.characters;
    // Most values are 0, and encoding any other allocates several objects.
    if (value === 0n) this.number(0);
    else run.length = writeVarint64(run.reserve(VARINT_BYTES_MAX), run.length, value);
  }

  /** One character a byte. */
  text(text: string): void {
    this.number(text.length);
    const run = this.characters;
    run.length += run.reserve(text.length).write(text, run.length, "latin1");
  }

  /** What was written, valid until something is written again; the writer begins anew. */
  take(): Buffer {
    const bytes = this.characters.bytes.subarray(0, this.length);
    this.characters.length = 0;
    return bytes;
  }
}

/** Reads what a `PayloadWriter` wrote, in the same order. The bytes were checked before. */
export class PayloadReader {
  readonly bytes: Buffer;
  #at: number;

  constructor(bytes: Buffer, at = 0) {
    this.bytes = bytes;
    this.#at = at;
  }

  get isAtEnd(): boolean {
    return this.#at === this.bytes.length;
  }

  number(): number {
    const { bytes } = this;
    let byte = bytes[this.#at++]!;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let unit = 0x80; byte >= 0x80; unit *= 0x80) {
      byte = bytes[this.#at++]!;
      value += (byte & 0x7f) * unit;
    }
    return value;
  }

  number64(): bigint {
    // Most values are 0, and decoding a bigint allocates an object.
    if (this.bytes[this.#at] === 0) {
      this.#at++;
      return 0n;
    }
    const start = this.#at;
    this.#at = varintEnd(this.bytes, start, this.bytes.length);
    return BigInt.asIntN(64, varintValue64(this.bytes, start, this.#at));
  }

  text(): string {
    const length = this.number();
    this.#at += length;
    return this.bytes.latin1Slice(this.#at - length, this.#at);
  }

  /** Passes a text. @returns where a new reader would find it */
  skipText(): number {
    const start = this.#at;
    const length = this.number();
    this.#at += length;
    return start;
  }

  /** As `text`, without a string. */
  copyText(into: ByteRun): void {
    const length = this.number();
    into.add(this.bytes, this.#at, this.#at + length);
    this.#at += length;
  }
}
