import type { KeyValueReader } from "./key-value.ts";

/** What a restore needs of a record of bucket "key": everything but its value. */
export interface RecordHead {
  readonly main: number;
  readonly sub: number;
  readonly isTombstone: boolean;
  /** One character a byte. */
  readonly key: string;
  readonly created: number;
  readonly version: number;
  readonly lease: bigint;
  /** The stored size of the whole record, including its engine key. */
  readonly bytes: number;
}

/** A record where it lies in memory, as a `BatchCursor` shows it. */
export interface StoredRecord extends Pick<RecordHead, "main" | "sub" | "isTombstone" | "bytes"> {
  readonly recordBytes: Uint8Array;
  readonly recordStart: number;
  readonly recordEnd: number;
}

/** @throws MvccError "CORRUPT" */
export function headOf(stored: StoredRecord, reader: KeyValueReader): RecordHead {
  const { main, sub, isTombstone, bytes, recordBytes, recordStart, recordEnd } = stored;
  const { createRevision, version, lease } = reader.readAt(recordBytes, recordStart, recordEnd);
  const key = reader.keyText();
  return { main, sub, isTombstone, key, created: createRevision, version, lease, bytes };
}
