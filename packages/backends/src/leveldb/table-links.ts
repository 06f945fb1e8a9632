import { linkSync } from "node:fs";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileNumber } from "./manifest.js";
import { readLiveFiles } from "./read-live-files.js";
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
/** Of these, the ones that hold tables which were in use, and so must be whole. */
const LINKS_TO_CHECK = `${LINKS}live-`;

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
  const links = await linkFiles({ directory, prefix: LINKS_TO_CHECK }, names, link);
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
    if (names.length === 0) return undefined;
    return await linkFiles({ directory, prefix: LINKS }, names, linkIfThere);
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

/**
 * Tables that LevelDB replaced before they were checked, in a run that ended first or found damage.
 * Nothing else would tell that their successors lack a key.
 */
export async function* replacedUnchecked(
  directory: string,
  live: LiveFiles,
): AsyncGenerator<{ readonly links: string; readonly numbers: readonly number[] }> {
  for (const name of await readdir(directory)) {
    if (!name.startsWith(LINKS_TO_CHECK)) continue;
    const links = join(directory, name);
    const numbers = (await namesIn(links)).map(fileNumber);
    yield { links, numbers: numbers.filter((number) => !live.tables.has(number)) };
  }
}

/**
 * When LevelDB has closed the store: removes the links to live tables, which the next start checks
 * anyway, and leaves the others for `replacedUnchecked`.
 */
export async function releaseLinks(directory: string, links: string): Promise<void> {
  try {
    const names = await namesIn(links);
    const live = names.length === 0 ? undefined : await readLiveFiles(directory);
    const released = names.filter((name) => live?.tables.has(fileNumber(name)));
    if (released.length === names.length) await removeLinks(links);
    else for (const name of released) await rm(join(links, name), { force: true });
  } catch {
    // What stays only takes space until the next start. A store whose directory is gone must close.
  }
}

async function namesIn(links: string): Promise<string[]> {
  try {
    return await readdir(links);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

async function linkFiles(
  { directory, prefix }: { readonly directory: string; readonly prefix: string },
  names: readonly string[],
  link: (from: string, to: string) => void,
): Promise<string | undefined> {
  const links = await mkdtemp(join(directory, prefix));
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

/** What systems say where there are none, none between directories, or too many of one file. */
const NO_LINKS: ReadonlySet<string | undefined> = new Set([
  "EPERM",
  "EACCES",
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOSYS",
  "EINVAL",
  "EMLINK",
  "EXDEV",
]);
