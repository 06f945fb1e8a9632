import { isZero, logRecords } from "./log-format.ts";
import { corruptLog } from "./log-tail.ts";
import type { RecordCursor } from "./record-cursor.ts";
import { readVarint } from "./varint.ts";
import { unknownFormat } from "./version-edit.ts";

/**
 * A change of one record in a log. It has no Buffers of its own, since a commit may have millions.
 */
export interface LoggedVersion {
  readonly batch: Buffer;
  readonly keyStart: number;
  /** The end of the key. In a put, the value's length and the value follow. */
  readonly keyEnd: number;
  readonly sequence: number;
  readonly isPut: boolean;
}

/** The records of the live logs: those in LevelDB's memtables, and not yet in a table. */
export class LogCursor implements RecordCursor {
  key: Buffer = NONE;
  keyLength = 0;
  sequence = 0;
  isPut = false;
  values: Buffer = NONE;
  valueStart = 0;
  valueEnd = 0;
  readonly #versions: readonly LoggedVersion[];
  #next = 0;

  /** @param versions the result of `readLogs` */
  constructor(versions: readonly LoggedVersion[]) {
    this.#versions = versions;
  }

  advance(): boolean {
    const version = this.#versions[this.#next++];
    if (version === undefined) return false;
    const { batch, keyStart, keyEnd, sequence, isPut } = version;
    this.key = batch.subarray(keyStart, keyEnd);
    this.sequence = sequence;
    this.keyLength = keyEnd - keyStart;
    this.isPut = isPut;
    this.values = batch;
    this.valueStart = isPut ? readVarint(batch, keyEnd).next : keyEnd;
    this.valueEnd = isPut ? endOfBytes(batch, keyEnd) : keyEnd;
    return true;
  }

  /** Does nothing, because `readLogs` has verified every record. */
  check(): void {}
}

/**
 * Returns all changes in the logs, sorted by key. The newest version of a key comes first.
 * @param logs each with its complete contents
 * @throws BackendError "CORRUPT" if a log does not end with a complete record
 */
export function readLogs(
  logs: readonly { readonly file: string; readonly bytes: Buffer }[],
): LoggedVersion[] {
  const versions: LoggedVersion[] = [];
  for (const { file, bytes } of logs) {
    const batches = logRecords(bytes);
    let next = batches.next();
    for (; !next.done; next = batches.next()) readBatch(file, next.value, versions);
    if (!isZero(bytes, next.value, bytes.length)) throw corruptLog(file, next.value);
  }
  return versions.sort((a, b) => compareKeys(a, b) || b.sequence - a.sequence);
}

function compareKeys(left: LoggedVersion, right: LoggedVersion): number {
  return left.batch.compare(right.batch, right.keyStart, right.keyEnd, left.keyStart, left.keyEnd);
}

/**
 *     batch = first sequence number (8, LE) | count (4, LE) | changes
 *     change = 1, key, value | 0, key: each with its length (varint) before it
 *
 * Source: LevelDB, db/write_batch.cc.
 */
function readBatch(file: string, batch: Buffer, versions: LoggedVersion[]): void {
  let sequence = Number(batch.readBigUInt64LE(0));
  for (let at = 12; at < batch.length; sequence++) {
    const kind = batch[at++]!;
    if (kind > 1) throw unknownFormat(file, `a commit has a change of kind ${kind}`);
    const isPut = kind === 1;
    const keyEnd = endOfBytes(batch, at);
    versions.push({ batch, keyStart: readVarint(batch, at).next, keyEnd, sequence, isPut });
    at = isPut ? endOfBytes(batch, keyEnd) : keyEnd;
  }
}

/** The end offset of the key or value whose length is at `at`. */
function endOfBytes(batch: Buffer, at: number): number {
  const { value, next } = readVarint(batch, at);
  return Math.min(batch.length, next + value);
}

const NONE: Buffer = Buffer.alloc(0);
