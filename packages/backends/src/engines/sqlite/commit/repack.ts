import type { Connection } from "../connection.ts";
import { SQLITE_REPACK } from "../limits.ts";
import { RECORDS, SPLIT_BUCKET } from "../tables.ts";
import { openTableWriter } from "./table-writer.ts";

/**
 * Rewrites the next records after a key, so that they fill their pages. SQLite merges a page only
 * once two thirds of it are empty, and no new revision goes into an old page. So deleting every
 * other record frees nothing. The step is rolled back if it frees too little.
 * @param usedBytes the size of the pages in use, as the open transaction sees it
 * @returns the key after which the next step begins; undefined at the end of the bucket
 */
export function repack(
  connection: Connection,
  after: Uint8Array,
  usedBytes: () => number,
): Uint8Array | undefined {
  const { stepBytes, gainMin, skippedStepsMax, bytesPerSkippedStep } = SQLITE_REPACK;
  const select = `SELECT key, value FROM "${SPLIT_BUCKET}" WHERE key > ? ORDER BY key`;
  const records: [key: Buffer, sealed: Buffer][] = [];
  let bytes = 0;
  for (const row of connection.prepare(select).raw().iterate(after)) {
    const [key, sealed] = row as [Buffer, Buffer | null];
    // A corrupt store may lack a large value. Whoever reads that record reports it.
    if (sealed === null) continue;
    records.push([key, sealed]);
    bytes += key.length + sealed.length;
    if (bytes >= stepBytes) break;
  }
  const table = openTableWriter(connection, SPLIT_BUCKET);
  const beforeBytes = usedBytes();
  let skippedSteps = 0;
  // A step that is rolled back must write nothing to SQLite's WAL.
  connection.exec("PRAGMA cache_spill = OFF; BEGIN IMMEDIATE");
  try {
    for (const [key] of records) table.delete(key);
    for (const [key, sealed] of records) table.put(key, sealed);
    if (beforeBytes - usedBytes() > gainMin * bytes) connection.exec("COMMIT");
    else skippedSteps = Math.min(skippedStepsMax, Math.floor(beforeBytes / bytesPerSkippedStep));
  } finally {
    if (connection.inTransaction) connection.exec("ROLLBACK");
    connection.exec("PRAGMA cache_spill = ON");
  }
  if (bytes < stepBytes) return undefined;
  const skip = `SELECT key FROM "${RECORDS}" WHERE key >= ? ORDER BY key LIMIT 1 OFFSET ?`;
  const [last] = records.at(-1)!;
  const skipped = skippedSteps * records.length;
  return connection.prepare(skip).pluck().get(last, skipped) as Buffer | undefined;
}
