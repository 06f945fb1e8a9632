import { crc32c } from "@kvorum/base/checksum";
import { unmask } from "./masked-checksum.js";

export const BLOCK_BYTES = 32_768;
export const HEADER_BYTES = 7;

/** The type of a fragment: a whole record, or its place in one. */
export const FRAGMENT = { full: 1, first: 2, middle: 3, last: 4 } as const;

/** A log up to where it was. */
export interface OpenLog {
  readonly file: string;
  readonly descriptor: number;
  readonly length: number;
}

/**
 * Yields the records of a log, up to the first broken fragment. Returns the offset after the last
 * record.
 *
 *     block of 32,768 bytes = fragments, then fewer than 7 zero bytes
 *     fragment = masked CRC-32C of type and data (4, LE) | length (2, LE) | type (1) | data
 *
 * Source: LevelDB, doc/log_format.md.
 * @param log begins with a block
 * @param from where a record begins
 */
export function* logRecords(log: Buffer, from = 0): Generator<Buffer, number> {
  let parts: Buffer[] = [];
  let recordsEnd = from;
  for (let at = from; at < log.length; ) {
    const blockEnd = endOfBlock(log, at);
    if (at + HEADER_BYTES > blockEnd) {
      at = blockEnd;
      continue;
    }
    const next = endOfFragment(log, at);
    const type = log[at + 6]!;
    const isStart = type === FRAGMENT.full || type === FRAGMENT.first;
    if (next > blockEnd || isStart !== (parts.length === 0) || !isWhole(log, at, next)) break;
    parts.push(log.subarray(at + HEADER_BYTES, next));
    if (type === FRAGMENT.full || type === FRAGMENT.last) {
      yield parts.length === 1 ? parts[0]! : Buffer.concat(parts);
      parts = [];
      recordsEnd = next;
    }
    at = next;
  }
  return recordsEnd;
}

/** Where the block ends that has the byte at `at`. */
export function endOfBlock(log: Buffer, at: number): number {
  return Math.min(at - (at % BLOCK_BYTES) + BLOCK_BYTES, log.length);
}

/** Where the fragment at `at` ends, as its header has it. */
export function endOfFragment(log: Buffer, at: number): number {
  return at + HEADER_BYTES + log.readUInt16LE(at + 4);
}

/** Whether the fragment at [at, next) has the checksum that it was written with. */
export function isWhole(log: Buffer, at: number, next: number): boolean {
  return unmask(log.readUInt32LE(at)) === crc32c(log.subarray(at + 6, next));
}

export function isZero(log: Buffer, from: number, to: number): boolean {
  for (let i = from; i < to; i++) if (log[i] !== 0) return false;
  return true;
}
