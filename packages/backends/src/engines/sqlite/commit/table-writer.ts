import { BUCKETS, type Bucket } from "../../../port/port.ts";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { unpackOps } from "../../../shared/commit/packed-ops.ts";
import type { ValueEncoding } from "../../../shared/compression/value-encoding.ts";
import type { Connection, Statement } from "../connection.ts";
import { SQLITE_VALUE_WITH_KEY_BYTES_MAX } from "../limits.ts";
import { LARGE_VALUES, RECORDS, SPLIT_BUCKET } from "../tables.ts";

/** Changes the records of one bucket; the caller holds a transaction. */
export interface TableWriter {
  /** @param sealed the value with its checksum */
  put(key: Buffer, sealed: Buffer): void;
  delete(key: Buffer): void;
}

/** Applies a commit in the format of `packOps`; the caller holds a transaction. */
export type PackedWriter = (packed: Buffer) => void;

export function openPackedWriter(connection: Connection, values: ValueEncoding): PackedWriter {
  const tables: TableWriter[] = [];
  for (const bucket of BUCKETS) tables[BUCKET_IDS[bucket]] = openTableWriter(connection, bucket);
  return (packed) =>
    unpackOps(packed, values, {
      put: (bucketId, key, sealed) => tables[bucketId]!.put(key, sealed),
      delete: (bucketId, key) => tables[bucketId]!.delete(key),
    });
}

export function openTableWriter(connection: Connection, bucket: Bucket): TableWriter {
  if (bucket === SPLIT_BUCKET) return new SplitWriter(connection);
  const put = connection.prepare(`INSERT OR REPLACE INTO "${bucket}" VALUES (?, ?)`);
  const remove = connection.prepare(`DELETE FROM "${bucket}" WHERE key = ?`);
  return {
    put: (key, sealed) => void put.run(key, sealed),
    delete: (key) => void remove.run(key),
  };
}

/** The writer for the bucket whose large values are in a separate table; see `tables.ts`. */
class SplitWriter implements TableWriter {
  readonly #insertSmall: Statement;
  readonly #insertLarge: Statement;
  readonly #insertReference: Statement;
  readonly #deleteSmall: Statement;
  readonly #deleteLarge: Statement;
  readonly #deleteReference: Statement;

  constructor(connection: Connection) {
    this.#insertSmall = connection.prepare(`INSERT OR IGNORE INTO "${RECORDS}" VALUES (?, ?)`);
    this.#insertLarge = connection.prepare(`INSERT INTO "${LARGE_VALUES}" (value) VALUES (?)`);
    // Neither other inserts into tables without a rowid nor deletions change the last rowid.
    this.#insertReference = connection.prepare(
      `INSERT OR IGNORE INTO "${RECORDS}" VALUES (?, last_insert_rowid())`,
    );
    const remove = `DELETE FROM "${RECORDS}" WHERE key = ?`;
    this.#deleteSmall = connection.prepare(`${remove} AND typeof(value) = 'blob'`);
    this.#deleteLarge = connection.prepare(
      `DELETE FROM "${LARGE_VALUES}" WHERE id = (SELECT value FROM "${RECORDS}" WHERE key = ?)`,
    );
    this.#deleteReference = connection.prepare(remove);
  }

  put(key: Buffer, sealed: Buffer): void {
    const isLarge = sealed.length > SQLITE_VALUE_WITH_KEY_BYTES_MAX;
    if (isLarge) this.#insertLarge.run(sealed);
    if (this.#insert(key, sealed, isLarge)) return;
    // The key exists, which is rare since revision keys are new. Delete its old value and retry.
    this.delete(key);
    this.#insert(key, sealed, isLarge);
  }

  /** Deleting a small value takes one statement; a large one takes three. */
  delete(key: Buffer): void {
    if (this.#deleteSmall.run(key).changes > 0) return;
    this.#deleteLarge.run(key);
    this.#deleteReference.run(key);
  }

  /** False if the key is there already. */
  #insert(key: Buffer, sealed: Buffer, isLarge: boolean): boolean {
    const { changes } = isLarge
      ? this.#insertReference.run(key)
      : this.#insertSmall.run(key, sealed);
    return changes > 0;
  }
}
