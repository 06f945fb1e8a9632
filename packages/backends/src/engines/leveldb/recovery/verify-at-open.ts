import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { BackendError } from "../../../port/port.ts";
import { missingFile } from "../../../shared/errors/missing-file.ts";
import { filesOf } from "../../../shared/os/directory.ts";
import { Manifest } from "../format/manifest.ts";
import { TableFiles, tableName } from "../format/table-files.ts";
import { verifyTables } from "../format/verify-tables.ts";
import type { LiveFiles } from "../format/version-edit.ts";
import { type LinkedTables, leftUnchecked, linkTables, removeLinks } from "./table-links.ts";

/** @throws BackendError "CORRUPT" naming a table that an earlier run has left unchecked */
export async function verifyLeftOver(directory: string): Promise<void> {
  for await (const { links, numbers } of leftUnchecked(directory)) {
    const files = new TableFiles(links);
    try {
      for (const number of numbers) for (const _ of verifyTables([files.table(number)], ["large"]));
    } catch (error) {
      // Another process has the store open and has verified the table. LevelDB's lock reports that.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    } finally {
      files.close();
    }
  }
}

/**
 * Verifies each SSTable's index and filter, and the data blocks of the small buckets. Returns the
 * tables whose large part remains to be verified in the background.
 */
export async function verifyBeforeOpen(
  directory: string,
  live: LiveFiles,
): Promise<LinkedTables | undefined> {
  const tables = [...live.tables.values()];
  if (tables.length === 0) return undefined;
  const linked = await linkTables(directory, tables);
  const files = new TableFiles(directory);
  try {
    const opened = tables.map(({ number }) => files.table(number));
    for (const _ of verifyTables(opened, linked ? ["small"] : ["small", "large"]));
    return linked;
  } catch (error) {
    if (linked !== undefined) await removeLinks(linked.links);
    throw error;
  } finally {
    files.close();
  }
}

/**
 * Refuses a directory that has data but no list of live files. LevelDB would start a new store
 * there, replay the logs into it and remove all tables. Source: DBImpl::Recover.
 * @throws BackendError "CORRUPT" when something was stored there
 */
export async function refuseUnlisted(directory: string): Promise<void> {
  for (const file of await filesOf(directory, [".ldb", ".sst", ".log"])) {
    if ((await stat(file)).size === 0) continue;
    throw missingFile(join(directory, Manifest.nameIn(directory) ?? "CURRENT"));
  }
}

/**
 * The error for a file that the store names but lacks, if there is one. The text of a failed open
 * can't tell: "no such file" is also said of a library, or of the directory's parent.
 */
export async function findMissing(directory: string): Promise<BackendError | undefined> {
  const names = new Set(await readdir(directory));
  if (!names.has("CURRENT")) return undefined;
  const manifest = Manifest.open(directory);
  if (manifest === undefined) {
    return missingFile(join(directory, Manifest.nameIn(directory) ?? "CURRENT"));
  }
  try {
    const tables = [...manifest.read().tables.keys()].map(tableName);
    const missing = tables.find((name) => !names.has(name));
    return missing === undefined ? undefined : missingFile(join(directory, missing));
  } finally {
    manifest.close();
  }
}
