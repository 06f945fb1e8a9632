import { linkSync } from "node:fs";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileNumber } from "./manifest.js";
import { tableName } from "./table-files.js";
import type { LiveFiles, LiveTable } from "./version-edit.js";

/** Tables that are held by hard links in a directory of their own. */
export interface LinkedTables {
  /** In the store's directory, where LevelDB leaves names alone that it does not know. */
  readonly links: string;
  readonly tables: readonly LiveTable[];
}

/** How directories of links begin; each has another end, so that no process takes those of another. */
const LINKS = "unverified-";

/**
 * Keeps tables for `UnverifiedTables`, before LevelDB opens the store; undefined where the file
 * system has no hard links.
 */
export async function linkTables(
  directory: string,
  tables: readonly LiveTable[],
  link = linkSync,
): Promise<LinkedTables | undefined> {
  const names = tables.map(({ number }) => tableName(number));
  const links = await linkFiles(directory, names, link);
  return links === undefined ? undefined : { links, tables };
}

/**
 * Gives a second name to the tables that are no part of the store, before LevelDB removes them.
 * It does so under the lock that every read takes, and to free one takes milliseconds: a view that
 * was open for minutes leaves so many that the event loop would stand for seconds. A name that is not
 * the last one goes at once.
 * @returns the directory for `removeLinks`; undefined when LevelDB is left to free them
 */
export async function linkReplaced(
  directory: string,
  { tables }: LiveFiles,
): Promise<string | undefined> {
  const isReplaced = (name: string): boolean =>
    name.endsWith(".ldb") && !tables.has(fileNumber(name));
  try {
    const names = (await readdir(directory)).filter(isReplaced);
    return names.length === 0 ? undefined : await linkFiles(directory, names, linkIfThere);
  } catch {
    // Above all on a full disk, whose space must come back all the same.
    return undefined;
  }
}

/** One after the other: together they would take all threads of Node's pool from the log. */
export async function removeLinks(links: string): Promise<void> {
  // The last line tells what is wrong with the directory, unless it is gone.
  const names = await readdir(links).catch(() => []);
  for (const name of names) await rm(join(links, name), { force: true });
  await rm(links, { recursive: true, force: true });
}

/**
 * The directories of links but `own`, such as of processes that ended without closing the store. They
 * may go only when LevelDB has opened it, so that no other process has.
 */
export async function oldLinks(directory: string, own: string | undefined): Promise<string[]> {
  const names = (await readdir(directory)).filter((name) => name.startsWith(LINKS));
  return names.map((name) => join(directory, name)).filter((path) => path !== own);
}

async function linkFiles(
  directory: string,
  names: readonly string[],
  link: (from: string, to: string) => void,
): Promise<string | undefined> {
  const links = await mkdtemp(join(directory, LINKS));
  try {
    for (const name of names) link(join(directory, name), join(links, name));
    return links;
  } catch (error) {
    await removeLinks(links);
    if (NO_LINKS.has((error as NodeJS.ErrnoException).code)) return undefined;
    throw error;
  }
}

function linkIfThere(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

/** What systems say where there are none, or too many of one file. */
const NO_LINKS: ReadonlySet<string | undefined> = new Set([
  "EPERM",
  "EACCES",
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOSYS",
  "EINVAL",
  "EMLINK",
]);
