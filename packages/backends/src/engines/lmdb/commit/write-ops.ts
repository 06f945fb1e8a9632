import { BUCKETS, type Bucket } from "../../../port/port.ts";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { CHECKSUM_BYTES, writeSealed } from "../../../shared/checksum/record-checksum.ts";
import { unpackOps } from "../../../shared/commit/packed-ops.ts";
import type { ValueEncoding } from "../../../shared/compression/value-encoding.ts";
import type { Environment } from "../environment.ts";
import { isLongKey, joinLong, storedKey } from "../key-codec.ts";

const BUCKETS_BY_ID: Bucket[] = [];
for (const bucket of BUCKETS) BUCKETS_BY_ID[BUCKET_IDS[bucket]] = bucket;

/** Is notified of the keys that commits change. */
export interface CommitObserver {
  /** A key that is put or removed, as it is stored. The caller owns the buffer. */
  note(bucket: Bucket, key: Buffer): void;
  noteCommit(bytes: number): void;
}

export interface WriteOptions {
  readonly values?: ValueEncoding;
  /** Is notified of the commit. */
  readonly observer?: CommitObserver | undefined;
}

/** Applies the operations of one commit in one transaction, and waits until it is synced. */
export function writeOps(
  { root, tables }: Environment,
  packed: Buffer,
  { values = "plain", observer }: WriteOptions = {},
): void {
  observer?.noteCommit(packed.length);
  root.transactionSync(() => {
    unpackOps(packed, values, {
      put(bucketId, key, sealed) {
        const bucket = BUCKETS_BY_ID[bucketId]!;
        const stored = storedKey(key);
        observer?.note(bucket, stored);
        const value = isLongKey(key) ? sealLong(bucket, key, sealed) : sealed;
        if (bucket === "key" && append(tables.key, stored, value)) return;
        void tables[bucket].put(stored, value);
      },
      delete(bucketId, key) {
        const bucket = BUCKETS_BY_ID[bucketId]!;
        const stored = storedKey(key);
        observer?.note(bucket, stored);
        void tables[bucket].remove(stored);
      },
    });
  });
}

/**
 * Appends a record, since revisions arrive in key order. That skips the search and leaves a full
 * page unchanged, whereas an ordinary put moves its last record to the next page.
 * @returns false, with nothing changed, unless the key is above all others
 */
function append(table: Environment["tables"][Bucket], key: Buffer, value: Buffer): boolean {
  // The library's types leave this result out.
  return (table.putSync(key, value, APPEND) as unknown) === true;
}

const APPEND = { append: true };

/** A long key is stored before its value and covered by the checksum, so that is recomputed. */
function sealLong(bucket: Bucket, key: Buffer, sealed: Buffer): Buffer {
  const value = joinLong(key, sealed.subarray(0, sealed.length - CHECKSUM_BYTES));
  const bytes = Buffer.allocUnsafe(value.length + CHECKSUM_BYTES);
  writeSealed(bytes, 0, { bucket, key, value });
  return bytes;
}
