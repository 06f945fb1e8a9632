import { TableFiles } from "../format/table-files.js";
import { verifyTables } from "../format/verify-tables.js";
import type { LiveFiles } from "../format/version-edit.js";
import { type LinkedTables, leftUnchecked, linkTables, removeLinks } from "./table-links.js";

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
