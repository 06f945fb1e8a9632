import { join } from "node:path";
import { defineEngine } from "../../define/define-engine.ts";
import type { StoredEntry } from "../../define/definition.ts";
import { BUCKETS, type Bucket, type Op } from "../../port/port.ts";
import { openConnection } from "./connection.ts";
import { countersOf } from "./counters.ts";
import { SQLITE_DELETED_BYTES_MAX } from "./limits.ts";
import { SETTINGS } from "./settings.ts";

/**
 * The engine behind `reader=library`: the same stores, accessed only through SQL statements. Its
 * scans of small records are slower, and don't notice a corrupt page that hides records.
 */
export const engine = defineEngine({
  name: "sqlite",
  module: new URL("./by-library.ts", import.meta.url).href,
  settings: SETTINGS,
  deletedBytesMax: SQLITE_DELETED_BYTES_MAX,
  open({ directory, settings }) {
    const connection = openConnection(join(directory, "data.sqlite"));
    const pageBytes = connection.pragma("page_size", { simple: true }) as number;
    connection.pragma(`cache_size = -${Math.ceil(settings.cache / 1024)}`);
    connection.pragma(`wal_autocheckpoint = ${Math.ceil(settings.writeBuffer / pageBytes)}`);
    const table = (name: Bucket) => {
      connection.exec(
        `CREATE TABLE IF NOT EXISTS "${name}" (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID`,
      );
      const range = `SELECT key, value FROM "${name}" WHERE key >= ? AND key < ? ORDER BY key`;
      return {
        get: connection
          .prepare<[Buffer], Buffer>(`SELECT value FROM "${name}" WHERE key = ?`)
          .pluck(),
        put: connection.prepare(`INSERT OR REPLACE INTO "${name}" (key, value) VALUES (?, ?)`),
        delete: connection.prepare(`DELETE FROM "${name}" WHERE key = ?`),
        scan: connection.prepare<[Buffer, Buffer], StoredEntry>(range).raw(),
      };
    };
    const tables = Object.fromEntries(BUCKETS.map((name) => [name, table(name)])) as Readonly<
      Record<Bucket, ReturnType<typeof table>>
    >;
    return {
      get: (bucket, key) => tables[bucket].get.get(key),
      scan: (bucket, { start, end }) => tables[bucket].scan.iterate(start, end),
      write: connection.transaction((ops: readonly Op[]) => {
        for (const { bucket, key, value } of ops) {
          if (value === undefined) tables[bucket].delete.run(key);
          else tables[bucket].put.run(key, value);
        }
      }),
      counters: () => countersOf(connection),
      compact() {
        connection.exec("VACUUM");
        connection.pragma("wal_checkpoint(TRUNCATE)");
      },
      close: () => connection.close(),
    };
  },
});
