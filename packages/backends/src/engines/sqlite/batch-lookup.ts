import { BackendError } from "../../port/port.ts";
import { unseal } from "../../shared/checksum/record-checksum.ts";
import { isSqliteCorrupt } from "../../shared/errors/backend-errors.ts";
import type { Connection, Statement } from "./connection.ts";
import { LARGE_VALUES, RECORDS, SPLIT_BUCKET } from "./tables.ts";

/**
 * Looks up many revisions with one statement, which takes all keys in one blob and returns all
 * values in another. A call and a Buffer for each record cost more than SQLite's search does.
 */
export class BatchLookup {
  readonly #statement: Statement;
  readonly #file: string;

  constructor(connection: Connection) {
    this.#statement = connection.prepare(LOOKUP).raw();
    this.#file = connection.name;
  }

  /**
   * @param keys at least one, all of the same length
   * @returns undefined unless every record is present and intact. The caller then looks up each
   *   key alone, which tells what is wrong. SQLite doesn't promise the order of an aggregate, but
   *   a value in the wrong position fails its checksum, which covers the key.
   */
  values(keys: readonly Buffer[]): Uint8Array[] | undefined {
    try {
      const keyBytes = keys[0]!.length;
      const starts = JSON.stringify(keys.map((_, i) => 1 + i * keyBytes));
      const row = this.#statement.get(starts, Buffer.concat(keys), keyBytes);
      const [joined, lengthList] = row as [Buffer | null, string];
      const lengths = JSON.parse(lengthList) as number[];
      if (joined === null || lengths.length !== keys.length) return undefined;
      const { buffer } = joined;
      let offset = joined.byteOffset;
      return keys.map((key, i) => {
        const stored = new Uint8Array(buffer, offset, lengths[i]);
        offset += stored.length;
        return unseal({ bucket: SPLIT_BUCKET, key, stored, file: this.#file });
      });
    } catch (error) {
      const isCorrupt = error instanceof BackendError && error.code === "CORRUPT";
      if (isCorrupt || isSqliteCorrupt(error)) return undefined;
      throw error;
    }
  }
}

/**
 * The parameters are a JSON list of where each key starts, the joined keys, and a key's length.
 * Rejected: counting the starts in a recursive query. It creates a temporary table for each call,
 * which made ten records of 4 kB take a fifth longer.
 *
 * CROSS JOIN fixes the order of the loops. The tables are named instead of their view, which would
 * read a large value again for its length. In a UTF-8 database, `group_concat` keeps all bytes.
 */
const LOOKUP = `
  SELECT
    CAST(group_concat(coalesce(large.value, record.value), '') AS BLOB),
    json_group_array(coalesce(length(large.value), length(record.value)))
  FROM json_each(?) AS start
    CROSS JOIN "${RECORDS}" AS record ON record.key = substr(?, start.value, ?)
    LEFT JOIN "${LARGE_VALUES}" AS large ON large.id = record.value
  WHERE typeof(record.value) = 'blob' OR typeof(large.value) = 'blob'`;
