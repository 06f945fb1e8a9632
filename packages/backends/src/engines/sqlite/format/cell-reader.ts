import { OverflowPages } from "./overflow-pages.ts";
import type { PageFile } from "./page-file.ts";
import {
  BLOB_KIND,
  INTEGER_BYTES,
  type LocalSizes,
  OVERFLOW_HEADER_BYTES,
  readUint32,
} from "./page-format.ts";
import { readVarint, varintBytes } from "./varint.ts";

/**
 * Locates a record's key and value in its cell, or assembles them in a separate buffer if the
 * record spills into overflow pages. The result is valid until the next record, unless it is kept.
 */
export class CellReader {
  /** Holds the current record: its key, directly followed by its value and checksum. */
  bytes: Buffer = EMPTY;
  keyStart = 0;
  valueStart = 0;
  storedEnd = 0;
  /**
   * For a large value, its id in the separate table, which is stored in place of it. Otherwise 0.
   */
  valueId = 0;
  readonly #pages: PageFile;
  readonly #sizes: LocalSizes;
  #overflow: OverflowPages | undefined;
  /** Two buffers for records with overflow pages, so that `keep` can preserve the previous one. */
  readonly #payloads: [Buffer, Buffer] = [EMPTY, EMPTY];
  #turn: 0 | 1 = 0;

  constructor(pages: PageFile, sizes: LocalSizes) {
    this.#pages = pages;
    this.#sizes = sizes;
  }

  /**
   * Reads the cell whose payload size is at offset `at`, in page `number`, which ends at `pageEnd`.
   * @throws BackendError "CORRUPT"
   */
  read(
    bytes: Buffer,
    at: number,
    { pageEnd, number }: { readonly pageEnd: number; readonly number: number },
  ): void {
    const payloadBytes = readVarint(bytes, at);
    const start = at + varintBytes(payloadBytes);
    if (payloadBytes <= this.#sizes.whole) {
      const end = start + payloadBytes;
      if (end > pageEnd) throw this.#corrupt(number);
      this.#split(bytes, { start, end, number });
      return;
    }
    const localEnd = start + this.#sizes.of(payloadBytes);
    if (!(localEnd + OVERFLOW_HEADER_BYTES <= pageEnd)) throw this.#corrupt(number);
    const pages = Math.ceil((payloadBytes - (localEnd - start)) / this.#sizes.overflowBytes);
    if (pages > this.#pages.pageCount) throw this.#corrupt(number);
    const payload = this.#memory(payloadBytes);
    bytes.copy(payload, 0, start, localEnd);
    this.#overflow ??= new OverflowPages(this.#pages);
    const rest = payload.subarray(localEnd - start, payloadBytes);
    this.#overflow.copyTo(rest, readUint32(bytes, localEnd), this.#sizes.overflowBytes);
    this.#split(payload, { start: 0, end: payloadBytes, number });
  }

  /** Keeps the current record valid until another is kept. */
  keep(): void {
    this.#turn = this.#turn === 0 ? 1 : 0;
  }

  #memory(bytes: number): Buffer {
    if (bytes > REUSED_BYTES_MAX) return Buffer.allocUnsafeSlow(bytes);
    if (this.#payloads[this.#turn].length < bytes) {
      this.#payloads[this.#turn] = Buffer.allocUnsafeSlow(Math.min(2 * bytes, REUSED_BYTES_MAX));
    }
    return this.#payloads[this.#turn];
  }

  /** Finds the key and the value in the payload from `start` to `end`. */
  #split(
    bytes: Buffer,
    {
      start,
      end,
      number,
    }: { readonly start: number; readonly end: number; readonly number: number },
  ): void {
    const headerBytes = readVarint(bytes, start);
    const keyKindAt = start + varintBytes(headerBytes);
    const keyKind = readVarint(bytes, keyKindAt);
    const valueKindAt = keyKindAt + varintBytes(keyKind);
    const valueKind = readVarint(bytes, valueKindAt);
    const keyStart = valueKindAt + varintBytes(valueKind);
    const valueStart = keyStart + (keyKind - BLOB_KIND) / 2;
    const isBlob = valueKind >= BLOB_KIND && valueKind % 2 === 0;
    const valueBytes = isBlob ? (valueKind - BLOB_KIND) / 2 : INTEGER_BYTES[valueKind];
    const isRecord =
      keyStart === start + headerBytes &&
      keyKind >= BLOB_KIND &&
      keyKind % 2 === 0 &&
      valueStart + (valueBytes ?? Number.NaN) === end;
    if (!isRecord) throw this.#corrupt(number);
    this.valueId = isBlob ? 0 : readId(bytes, valueStart, end);
    this.bytes = bytes;
    this.keyStart = keyStart;
    this.valueStart = valueStart;
    this.storedEnd = end;
  }

  #corrupt(number: number): Error {
    return this.#pages.corrupt(number, "a record");
  }
}

function readId(bytes: Buffer, start: number, end: number): number {
  return start === end ? 1 : bytes.readUIntBE(start, end - start);
}

const EMPTY = Buffer.alloc(0);
/** A record above this size gets a buffer of its own, which is not reused. */
const REUSED_BYTES_MAX = 64 << 10;
