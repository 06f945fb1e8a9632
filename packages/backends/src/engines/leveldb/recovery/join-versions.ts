import { assert } from "@kvorum/base";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { CheckedBlocks } from "../format/checked-blocks.ts";
import { Manifest } from "../format/manifest.ts";
import { RecordMerge, type StoredRange } from "../format/record-cursor.ts";
import { StoreFiles } from "../format/store-files.ts";
import type { LiveFiles, LiveTable } from "../format/version-edit.ts";
import { FIRST_KEY, LAST_KEY } from "../key-codec.ts";
import type { LeveldbStore } from "../open-store.ts";
import { type HoldOptions, holdFiles } from "./held-files.ts";

/** All buckets but that of revisions, which is nearly all of a store. */
const SMALL_BUCKETS: readonly StoredRange[] = [
  { gte: FIRST_KEY, lt: Buffer.of(BUCKET_IDS.key) },
  { gte: Buffer.of(BUCKET_IDS.key + 1), lt: LAST_KEY },
];

/**
 * Repairs a store that was written while LevelDB snapshots were open. It may have versions of one
 * key in several tables, in an order that LevelDB does not expect (see `holdFiles`). The newest
 * version is written again and merged with all the others, level by level.
 *
 * In the small buckets every such key is found, by the sequence numbers of its versions. In the
 * revisions bucket it is found only if the manifest shows it ending one table and beginning
 * another. Scans go by sequence numbers in any case. One case can't be detected: if LevelDB has
 * since dropped a deletion because no older version lay below it, the record is back for good.
 *
 * @param live before the store was opened; nothing may be committed until it resolves
 */
export async function joinVersions(
  store: LeveldbStore,
  options: Omit<HoldOptions, "manifest"> & { readonly live: LiveFiles },
): Promise<void> {
  const { directory, live } = options;
  const manifest = Manifest.open(directory);
  assert(manifest !== undefined, "an open store has a manifest");
  const openFiles = async (): Promise<StoreFiles> => {
    return new StoreFiles(directory, await holdFiles(store, { ...options, manifest }));
  };
  try {
    const parted = partedKeys(live);
    const files = await openFiles();
    for (const range of SMALL_BUCKETS) {
      const records = mergeOf(directory, files, range, (key) => parted.push(key));
      while (records.next() !== undefined);
    }
    await files.close();
    for (const key of parted) {
      const range = { gte: key, lt: Buffer.concat([key, Buffer.of(0)]) };
      const current = await openFiles();
      const newest = mergeOf(directory, current, range).next();
      const value =
        newest && Buffer.from(newest.values.subarray(newest.valueStart, newest.valueEnd));
      await current.close();
      if (value === undefined) await store.del(key, { sync: true });
      else await store.put(key, value, { sync: true });
      await store.compactRange(key, key);
    }
  } finally {
    manifest.close();
  }
}

/** The keys that end a table and begin another one, of the same level or of one above. */
export function partedKeys({ tables }: LiveFiles): Buffer[] {
  const endings = new Map<string, LiveTable[]>();
  for (const table of tables.values()) {
    const key = table.largest.toString("latin1");
    const same = endings.get(key);
    if (same === undefined) endings.set(key, [table]);
    else same.push(table);
  }
  const parted = new Map<string, Buffer>();
  for (const table of tables.values()) {
    const key = table.smallest.toString("latin1");
    const before = endings.get(key)?.some((other) => other !== table && other.level >= table.level);
    if (table.level > 0 && before) parted.set(key, table.smallest);
  }
  return [...parted.values()];
}

/** Reads nothing but blocks that are whole. */
function mergeOf(
  directory: string,
  files: StoreFiles,
  range: StoredRange,
  onParted?: (key: Buffer) => void,
): RecordMerge {
  return new RecordMerge(directory, files.runs(range, new CheckedBlocks()), range, onParted);
}
