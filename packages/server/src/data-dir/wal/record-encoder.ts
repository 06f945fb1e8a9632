import { varintSize, writeVarint } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import type { Entry, HardState } from "@kvorum/raft";
import { BORROWED_BYTES_MIN } from "../limits.ts";
import { encodeHardState, RecordType, type Stamp } from "./records.ts";

const LENGTH_BYTES = 8;
/** The longest varint of a checksum; 15 of 16 checksums have this length. */
const CRC_BYTES_MAX = 5;
/** Upper bound on the overhead of one record or entry: frame, tags, varints and padding. */
const OVERHEAD_BYTES_MAX = 72;

/**
 * Encodes records into a batch buffer and updates the rolling checksum. This is the hot path of
 * every write: an entry's bytes are read twice (checksum, copy) and nothing is allocated. Long data
 * is borrowed instead of copied, see `parts`.
 */
export class RecordEncoder {
  #crc: number;
  #buffer: Buffer;
  /** The used part of the buffer. */
  #length = 0;
  /** Borrowed data, each with the buffer offset before which it belongs. */
  #borrowed: { readonly at: number; readonly data: Uint8Array }[] = [];
  #borrowedBytes = 0;

  /** @param crc the checksum at the current end of the WAL */
  constructor(crc: number, buffer: Buffer) {
    this.#crc = crc;
    this.#buffer = buffer;
  }

  get crc(): number {
    return this.#crc;
  }

  /** Total length of the batch's records. */
  get length(): number {
    return this.#length + this.#borrowedBytes;
  }

  /** Starts a new batch at the beginning of `buffer`. */
  startBatch(buffer: Buffer): void {
    this.#buffer = buffer;
    this.#length = 0;
    this.#borrowed = [];
    this.#borrowedBytes = 0;
  }

  /** The batch's records, as views of the buffer with the borrowed data between them. */
  parts(): Uint8Array[] {
    const parts: Uint8Array[] = [];
    let start = 0;
    for (const { at, data } of this.#borrowed) {
      parts.push(this.#buffer.subarray(start, at), data);
      start = at;
    }
    if (start < this.#length) parts.push(this.#buffer.subarray(start, this.#length));
    return parts;
  }

  /** The batch's buffer, which may have been replaced by a larger one. */
  get buffer(): Buffer {
    return this.#buffer;
  }

  /** Grows the buffer once for all of `entries`, so that no later step has to copy the batch. */
  reserve(entries: readonly Entry[]): void {
    let bytes = 2 * OVERHEAD_BYTES_MAX;
    for (let i = 0; i < entries.length; i++) {
      const { length } = entries[i]!.data;
      bytes += OVERHEAD_BYTES_MAX + (length < BORROWED_BYTES_MIN ? length : 0);
    }
    this.#reserveBytes(bytes);
  }

  /** Encodes an entry. Call `reserve` first. */
  entry(entry: Entry): void {
    const { data, term, index } = entry;
    const dataLength = data.length;
    const dataHead = dataLength === 0 ? 0 : 1 + varintSize(dataLength);
    const headLength = 4 + varintSize(term) + varintSize(index) + dataHead;
    const length = headLength + dataLength;

    // The checksum precedes the data it covers, and its size depends on its value. So the entry's
    // head is written for the usual size, and moved in the few other cases.
    const into = this.#buffer;
    const start = this.#length + LENGTH_BYTES + 3 + CRC_BYTES_MAX + 1 + varintSize(length);
    into[start] = 0x08;
    into[start + 1] = entry.type;
    into[start + 2] = 0x10;
    let at = writeVarint(into, start + 3, term);
    into[at++] = 0x18;
    at = writeVarint(into, at, index);
    if (dataLength > 0) {
      into[at++] = 0x22;
      at = writeVarint(into, at, dataLength);
    }
    let crc = extendCrc32c(into, this.#crc, start, at);
    if (dataLength > 0) crc = extendCrc32c(data, crc);
    const crcLength = varintSize(crc);
    const shift = CRC_BYTES_MAX - crcLength;
    if (shift > 0) into.copyWithin(start - shift, start, at);
    const isBorrowed = dataLength >= BORROWED_BYTES_MIN;
    if (isBorrowed) this.#borrowed.push({ at: at - shift, data });
    else if (dataLength > 0) into.set(data, at - shift);
    this.#frame(RecordType.Entry, crc, length, isBorrowed ? dataLength : 0);
  }

  state(state: HardState, history?: Uint8Array, stamp?: Stamp): void {
    this.record(RecordType.State, encodeHardState(state, history, stamp));
  }

  /** Any record with data, on a cold path. */
  record(type: RecordType, data: Uint8Array): void {
    this.#reserveBytes(data.length + OVERHEAD_BYTES_MAX);
    const crc = extendCrc32c(data, this.#crc);
    const crcLength = varintSize(crc);
    const start = this.#length + LENGTH_BYTES + 4 + crcLength + varintSize(data.length);
    this.#buffer.set(data, start);
    this.#frame(type, crc, data.length);
  }

  /** Encodes a file's first record. It repeats the checksum so far, and doesn't change it. */
  crcRecord(): void {
    this.#reserveBytes(OVERHEAD_BYTES_MAX);
    this.#frame(RecordType.Crc, this.#crc, 0);
  }

  /** Writes the framing around data that is already in the buffer, and ends the frame. */
  #frame(type: RecordType, crc: number, dataLength: number, borrowedBytes = 0): void {
    const into = this.#buffer;
    const start = this.#length;
    let at = start + LENGTH_BYTES;
    into[at++] = 0x08;
    into[at++] = type;
    into[at++] = 0x10;
    at = writeVarint(into, at, crc);
    if (type !== RecordType.Crc) {
      into[at++] = 0x1a;
      at = writeVarint(into, at, dataLength) + dataLength - borrowedBytes;
    }
    const recordLength = at - start - LENGTH_BYTES + borrowedBytes;
    const padding = (8 - (recordLength % 8)) % 8;
    for (let i = 0; i < padding; i++) into[at++] = 0;
    into[start] = recordLength & 0xff;
    into[start + 1] = (recordLength >>> 8) & 0xff;
    into[start + 2] = (recordLength >>> 16) & 0xff;
    into[start + 3] = recordLength >>> 24;
    into[start + 4] = 0;
    into[start + 5] = 0;
    into[start + 6] = 0;
    into[start + 7] = padding === 0 ? 0 : 0x80 | padding;
    this.#length = at;
    this.#borrowedBytes += borrowedBytes;
    this.#crc = crc;
  }

  #reserveBytes(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#buffer.length));
    this.#buffer.copy(larger, 0, 0, this.#length);
    this.#buffer = larger;
  }
}
