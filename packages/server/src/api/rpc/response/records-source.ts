import type { RawKeyValue } from "@kvorum/api";
import { varintSize, writeVarint } from "@kvorum/base";
import type { MessageSource } from "@kvorum/grpc";

/** A tag and a varint length; no message reaches 4 GiB. */
const FIELD_HEAD_BYTES_MAX = 6;

const TAG_KVS = 0x12;

/**
 * A list in a response, such as `kvs` of a range, with a tag and a length before each record.
 * Records are copied once, when there is space in the output:
 *
 *     | 12 length record | 12 length rec        first call
 *     ord | 12 length record | 12 length ...    next call
 */
export class RecordsSource implements MessageSource {
  readonly length: number;
  #records: readonly RawKeyValue[];
  readonly #tag: number;
  /** The first record that is not fully copied. */
  #next = 0;
  /** How many of its bytes, head included, have been copied. */
  #copiedBytes = 0;

  /** @param records stored bytes, which must not change */
  constructor(records: readonly RawKeyValue[], tag = TAG_KVS) {
    this.#records = records;
    this.#tag = tag;
    let length = 0;
    for (let i = 0; i < records.length; i++) length += fieldBytes(records[i]!);
    this.length = length;
  }

  copyNext(into: Uint8Array, at: number, count: number): void {
    const records = this.#records;
    const end = at + count;
    let offset = this.#copiedBytes === 0 ? at : this.#copyPart(into, at, end);
    while (offset < end) {
      const record = records[this.#next]!;
      // A record that might not fit is copied in part, so nothing is written past `end`.
      if (offset + FIELD_HEAD_BYTES_MAX + record.length > end) {
        offset = this.#copyPart(into, offset, end);
        continue;
      }
      offset = this.#writeHead(into, offset, record.length);
      into.set(record, offset);
      offset += record.length;
      this.#next++;
    }
    // Drop the records, because a long response holds on to its first source until it ends.
    if (this.#next === records.length) this.#records = [];
  }

  /**
   * Copies as much of the current record's remainder as fits.
   * @returns the offset after the copied bytes
   */
  #copyPart(into: Uint8Array, at: number, end: number): number {
    const record = this.#records[this.#next]!;
    const headBytes = this.#writeHead(head, 0, record.length);
    let offset = at;
    while (offset < end && this.#copiedBytes < headBytes)
      into[offset++] = head[this.#copiedBytes++]!;
    const from = this.#copiedBytes - headBytes;
    const count = Math.min(end - offset, record.length - from);
    if (count > 0) {
      into.set(record.subarray(from, from + count), offset);
      this.#copiedBytes += count;
    }
    if (this.#copiedBytes === headBytes + record.length) {
      this.#copiedBytes = 0;
      this.#next++;
    }
    return offset + Math.max(0, count);
  }

  #writeHead(into: Uint8Array, at: number, length: number): number {
    into[at] = this.#tag;
    return writeVarint(into, at + 1, length);
  }
}

/** Whether the list is longer than `bytes`, found without looking at all of a long one. */
export function isLongerThan(bytes: number, records: readonly RawKeyValue[]): boolean {
  let length = 0;
  for (let i = 0; i < records.length && length <= bytes; i++) length += fieldBytes(records[i]!);
  return length > bytes;
}

const head = new Uint8Array(FIELD_HEAD_BYTES_MAX);

function fieldBytes(record: RawKeyValue): number {
  return 1 + varintSize(record.length) + record.length;
}
