import { BUCKETS, type Bucket } from "../../port/port.ts";
import { otherFormat } from "../../shared/errors/other-format.ts";
import type { Connection } from "./connection.ts";

/** The bucket of revisions: its values may be large, while those of the others are small. */
export const SPLIT_BUCKET: Bucket = "key";

/** The records of `SPLIT_BUCKET`, some with an id instead of their value. */
export const RECORDS = "key_records";

/** The values that have these ids. */
export const LARGE_VALUES = "key_values";

/** The table that has the keys of a bucket. */
export function tableOf(bucket: Bucket): string {
  return bucket === SPLIT_BUCKET ? RECORDS : bucket;
}

const DELETE_LARGE =
  `DELETE FROM "${LARGE_VALUES}" WHERE id = (SELECT value FROM "${RECORDS}" ` +
  "WHERE key = old.key AND typeof(value) = 'integer')";

/**
 * A bucket is a `WITHOUT ROWID` table. But SQLite keeps whole records in all pages of such a tree,
 * and reads the values along with the keys that it compares. So large values of the revisions
 * bucket go into a separate table, and the bucket is a view over both:
 *
 *     key_records = key | value (a blob), or the id of a large one (an integer)
 *     key_values  = id | value
 *     key         = key | value
 *
 * The view is writable too, and is written to when Kvorum uses SQLite's statements instead of
 * reading the file directly. Large values written that way stay in `key_records`, as do those of
 * format version 1.
 */
const DEFINITIONS: ReadonlyMap<string, string> = new Map([
  ...BUCKETS.map((bucket): [string, string] => [tableOf(bucket), creationOf(tableOf(bucket))]),
  [LARGE_VALUES, `CREATE TABLE "${LARGE_VALUES}" (id INTEGER PRIMARY KEY, value BLOB NOT NULL)`],
  [
    SPLIT_BUCKET,
    `CREATE VIEW "${SPLIT_BUCKET}" (key, value) AS SELECT key, CASE typeof(value) WHEN 'integer' ` +
      `THEN (SELECT large.value FROM "${LARGE_VALUES}" AS large WHERE id = records.value) ` +
      `ELSE value END FROM "${RECORDS}" AS records`,
  ],
  [
    "key_delete",
    `CREATE TRIGGER "key_delete" INSTEAD OF DELETE ON "${SPLIT_BUCKET}" BEGIN ${DELETE_LARGE}; ` +
      `DELETE FROM "${RECORDS}" WHERE key = old.key; END`,
  ],
  [
    "key_put",
    `CREATE TRIGGER "key_put" INSTEAD OF INSERT ON "${SPLIT_BUCKET}" BEGIN ` +
      `DELETE FROM "${SPLIT_BUCKET}" WHERE key = new.key; ` +
      `INSERT INTO "${RECORDS}" VALUES (new.key, new.value); END`,
  ],
]);

function creationOf(table: string): string {
  return `CREATE TABLE "${table}" (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID`;
}

/**
 * Creates whatever the store's schema lacks. Views read pages directly, and assume exactly these
 * table definitions.
 * @throws BackendError "ENGINE"
 */
export function prepareTables(connection: Connection): void {
  const definition = connection.prepare("SELECT sql FROM sqlite_schema WHERE name = ?").pluck();
  // One transaction, hence one sync, for all.
  const prepare = connection.transaction(() => {
    // Migrate the table of older releases, which holds all values inline.
    if (definition.get(SPLIT_BUCKET) === creationOf(SPLIT_BUCKET)) {
      connection.exec(`ALTER TABLE "${SPLIT_BUCKET}" RENAME TO "${RECORDS}"`);
    }
    for (const [name, expected] of DEFINITIONS) {
      const stored = definition.get(name);
      if (stored === undefined) connection.exec(expected);
      else if (stored !== expected) {
        throw otherFormat(connection.name, "better-sqlite3", `"${name}" in it has another schema`);
      }
    }
  });
  prepare.immediate();
}
