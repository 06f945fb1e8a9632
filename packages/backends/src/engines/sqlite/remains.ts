import type { Remains, Remnant } from "../../port/fast-paths.js";
import type { Bucket, ScanRange } from "../../port/port.js";
import { toBackendError } from "../../shared/errors/backend-errors.js";
import { readAroundGaps } from "../../shared/remains/read-around-gaps.js";
import { GAP, remnantOf } from "../../shared/remains/remnant.js";
import { loadSqlite } from "./library.js";

/** Above every key: a revision begins with a zero, and the other keys with text or a lease's id. */
const LAST_KEY = Buffer.alloc(64, 0xff);

/**
 * Reads a damaged store by queries, which read only the pages of their range. Kvorum's own scans
 * also check the records beside it.
 * @throws BackendError "CORRUPT" if the file's first page is
 */
export function remainsOfFile(file: string): Remains {
  const connection = new (loadSqlite())(file, { readonly: true });
  let tables: unknown[];
  try {
    // With this setting SQLite opens a file that is shorter than its header says. Source: lockBtree.
    connection.unsafeMode().pragma("writable_schema = ON");
    connection.pragma("cell_size_check = ON");
    tables = connection.prepare("SELECT name FROM sqlite_schema").pluck().all();
  } catch (error) {
    connection.close();
    throw error;
  }
  function* scan(bucket: Bucket, { start, end }: ScanRange): Iterable<Remnant> {
    const query = `SELECT key, value FROM "${bucket}" WHERE key >= ? AND key < ? ORDER BY key`;
    try {
      const rows = connection.prepare<unknown[], unknown[]>(query).raw();
      for (const [key, value] of rows.iterate(start ?? Buffer.alloc(0), end ?? LAST_KEY)) {
        // A corrupt row header can turn a blob into a number, a text or null.
        const stored = Buffer.isBuffer(value) ? value : Buffer.alloc(0);
        yield Buffer.isBuffer(key) ? remnantOf({ file, bucket, key, stored }) : GAP;
      }
    } catch (error) {
      throw toBackendError(error, file);
    }
  }
  return {
    read: (bucket) => (tables.includes(bucket) ? readAroundGaps(bucket, scan) : [GAP]),
    close: () => void connection.close(),
  };
}
