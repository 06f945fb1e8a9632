import { FIRST_KEY, LAST_KEY } from "../key-codec.ts";
import type { LeveldbStore } from "../open-store.ts";
import { Levels } from "./levels.ts";
import type { StoredRange } from "./record-cursor.ts";
import { blocksIn, TableCursor } from "./table-cursor.ts";
import { TableFiles } from "./table-files.ts";
import type { IndexEntry, OpenTable } from "./table-format.ts";
import type { LiveTable } from "./version-edit.ts";

/** The blocks that are sampled per table. That makes about 32 samples for 32 MiB of tables. */
const BLOCKS_LOOKED_AT = 8;
/**
 * The records that are looked up per sampled block. Source: about as many Kubernetes objects fill
 * one.
 */
const RECORDS_LOOKED_AT = 12;

/**
 * Estimates what fraction of the tables in a range is taken by deleted records, by looking up the
 * first records of some blocks. Sampling works at any time, even after a restart. It also weighs
 * records by their size on disk, which is known nowhere else.
 */
export function unusedShare(
  store: LeveldbStore,
  { directory, tables }: { readonly directory: string; readonly tables: Iterable<LiveTable> },
  range: StoredRange,
): number {
  const files = new TableFiles(directory);
  let bytes = 0;
  let unusedBytes = 0;
  try {
    for (const { number } of new Levels(tables).runs(range).flat()) {
      const table = files.table(number);
      for (const entry of someOf(blocksOf(table, range))) {
        bytes += entry.block.length;
        unusedBytes += entry.block.length * unusedShareOf(store, table, entry);
      }
    }
  } finally {
    files.close();
  }
  return bytes === 0 ? 0 : unusedBytes / bytes;
}

/** The table's blocks in the range. Empty if LevelDB has removed the table meanwhile. */
function blocksOf(table: OpenTable, range: StoredRange): readonly IndexEntry[] {
  try {
    return blocksIn(table.parts!.data, range);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

function someOf(blocks: readonly IndexEntry[]): readonly IndexEntry[] {
  const step = Math.max(1, blocks.length / BLOCKS_LOOKED_AT);
  const some: IndexEntry[] = [];
  for (let at = step / 2; at < blocks.length; at += step) some.push(blocks[Math.floor(at)]!);
  return some;
}

/**
 * The unused fraction of one block. It is measured in bytes and not in records, because small
 * records are deleted sooner than the large ones between them.
 */
function unusedShareOf(store: LeveldbStore, table: OpenTable, entry: IndexEntry): number {
  const { file, descriptor } = table;
  const parts = { meta: [], data: [entry] };
  const record = new TableCursor([{ file, descriptor, parts }], { gte: FIRST_KEY, lt: LAST_KEY });
  let bytes = 0;
  let unusedBytes = 0;
  for (let i = 0; i < RECORDS_LOOKED_AT && record.advance(); i++) {
    const key = Buffer.from(record.key.subarray(0, record.keyLength));
    const recordBytes = key.length + record.valueEnd - record.valueStart;
    bytes += recordBytes;
    if (store.getSync(key) === undefined) unusedBytes += recordBytes;
  }
  return bytes === 0 ? 0 : unusedBytes / bytes;
}
