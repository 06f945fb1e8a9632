import { statSync } from "node:fs";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { lastingDirectory } from "../../port/check-directory.ts";
import { LEVELDB_TABLE_BYTES } from "./limits.ts";
import { type LeveldbSettings, settingsOf } from "./settings.ts";

export type LeveldbStore = ClassicLevel<Buffer, Buffer>;

/**
 * Opens the store. A call with its `location`, from any thread of this process, shares the instance
 * and its settings.
 *
 * LevelDB's own thread creates tables by their paths, and removes every table that it doesn't know.
 * So in a member's directory it gets a path that a later mount can't lead to another store.
 *
 * LevelDB rewrites the contents of its logs and manifest, and syncs the new files before it removes
 * the old. A table enters the manifest only after it is synced. So nothing depends on pages that a
 * failed write left in the OS cache but not on the disk.
 */
export async function openStore(
  directory: string,
  settings: LeveldbSettings = settingsOf({}),
): Promise<LeveldbStore> {
  const lasting = lastingDirectory(directory);
  try {
    const store = await openAt(lasting.path, settings);
    store.once("closed", () => lasting[Symbol.dispose]());
    return store;
  } catch (error) {
    lasting[Symbol.dispose]();
    throw error;
  }
}

async function openAt(
  directory: string,
  { block, cache, writeBuffer, compression }: LeveldbSettings,
): Promise<LeveldbStore> {
  const store: LeveldbStore = new ClassicLevel<Buffer, Buffer>(directory, {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
    // LevelDB takes any error in its look for that file for a new store, and removes all tables.
    createIfMissing: statSync(join(directory, "CURRENT"), { throwIfNoEntry: false }) === undefined,
    compression: compression === "snappy",
    cacheSize: cache,
    blockSize: block,
    maxFileSize: LEVELDB_TABLE_BYTES,
    multithreading: true,
    writeBufferSize: writeBuffer,
  });
  await store.open();
  return store;
}
