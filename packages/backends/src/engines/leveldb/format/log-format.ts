import { crc32c } from "@kvorum/base/checksum";
import { unmask } from "./masked-checksum.ts";

export const BLOCK_BYTES = 32_768;
export const HEADER_BYTES = 7;

/** Fragment types. A fragment is a whole record, or its first, a middle or its last part. */
export const FRAGMENT = { full: 1, first: 2, middle: 3, last: 4 } as const;

/** An open log file, with its length at the time it was pinned. */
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
 * @param log bytes that start at a block boundary
 * @param from the offset of the first record to read
 */
export function* logRecords(log: Buffer, from = 0): Generator<Buffer, number> {
  let parts: Buffer[] = [];
  let recordsEnd = from;
  for (let at = from; at < log.length;) {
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

/** The end offset of the block that contains offset `at`. */
export function endOfBlock(log: Buffer, at: number): number {
  return Math.min(at - (at % BLOCK_BYTES) + BLOCK_BYTES, log.length);
}

/** The end offset of the fragment at `at`, according to its header. */
export function endOfFragment(log: Buffer, at: number): number {
  return at + HEADER_BYTES + log.readUInt16LE(at + 4);
}

/** Whether the fragment at [at, next) matches its checksum. */
export function isWhole(log: Buffer, at: number, next: number): boolean {
  return unmask(log.readUInt32LE(at)) === crc32c(log.subarray(at + 6, next));
}

export function isZero(log: Buffer, from: number, to: number): boolean {
  for (let i = from; i < to; i++) if (log[i] !== 0) return false;
  return true;
}
