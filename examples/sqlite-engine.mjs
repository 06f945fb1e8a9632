import { join } from "node:path";
import Database from "better-sqlite3";
import { BUCKETS, defineEngine } from "kvorum/engine";

/** A storage engine on plain SQLite: a table for each bucket, a transaction for each commit. */
export const engine = defineEngine({
  name: "plain-sqlite",
  // better-sqlite3 is synchronous, so writes happen in a thread, which imports this module.
  module: import.meta.url,
  settings: { cache: "16MB", synchronous: ["FULL", "NORMAL", "OFF"] },

  open({ directory, settings }) {
    const db = new Database(join(directory, "data.sqlite"), { timeout: 10_000 });
    db.pragma("journal_mode = WAL");
    db.pragma(`synchronous = ${settings.synchronous}`);
    db.pragma("fullfsync = ON"); // On macOS a plain sync leaves the data in the drive's cache.
    db.pragma("mmap_size = 2147418112"); // Reads take a third less time through a memory map.
    db.pragma(`cache_size = -${Math.ceil(settings.cache / 1024)}`);

    /** The statements of each table. @type {Record<string, any>} */
    const tables = Object.fromEntries(
      BUCKETS.map((name) => {
        db.exec(`CREATE TABLE IF NOT EXISTS "${name}" (key BLOB PRIMARY KEY, value) WITHOUT ROWID`);
        const get = db.prepare(`SELECT value FROM "${name}" WHERE key = ?`).pluck();
        const put = db.prepare(`INSERT OR REPLACE INTO "${name}" VALUES (?, ?)`);
        const remove = db.prepare(`DELETE FROM "${name}" WHERE key = ?`);
        const scan = db.prepare(`SELECT * FROM "${name}" WHERE key >= ? AND key < ? ORDER BY key`);
        return [name, { get, put, remove, scan: scan.raw() }];
      }),
    );

    return {
      get: (bucket, key) => tables[bucket].get.get(key),

      scan: (bucket, { start, end }) => tables[bucket].scan.iterate(start, end),

      write: db.transaction((ops) => {
        for (const { bucket, key, value } of ops) {
          if (value === undefined) tables[bucket].remove.run(key);
          else tables[bucket].put.run(key, value);
        }
      }),

      compact() {
        db.exec("VACUUM");
        db.pragma("wal_checkpoint(TRUNCATE)");
      },

      close: () => db.close(),
    };
  },
});
