import { linkSync } from "node:fs";
import { mkdtemp, readdir } from "node:fs/promises";
import { join } from "node:path";
import { rm } from "@kvorum/base/node";
import { fileNumber } from "../format/manifest.ts";
import { readLiveFiles } from "../format/read-live-files.ts";
import { tableName } from "../format/table-files.ts";
import type { LiveFiles, LiveTable } from "../format/version-edit.ts";

/** Tables that are held by hard links in a directory of their own. */
export interface LinkedTables {
  /** The directory of the links. It is inside the store's, where LevelDB ignores unknown names. */
  readonly links: string;
  readonly tables: readonly LiveTable[];
}

/** The prefix of all link directories. Each has a random suffix, so processes never share one. */
const LINKS = "unverified-";
/** The prefix of link directories whose tables were live, and so must be verified. */
const LINKS_TO_CHECK = `${LINKS}live-`;

/**
 * Hard-links the tables for `UnverifiedTables`, before LevelDB opens the store. Undefined if the
 * file system has no hard links.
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
 * Hard-links obsolete tables before LevelDB removes them, so that its unlinks are instant. LevelDB
 * removes them under the lock that every read takes, and freeing one takes milliseconds. A view
 * that was open for minutes leaves so many that the event loop would stall for seconds.
 * @returns the directory for `removeLinks`; undefined if LevelDB is left to free them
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
    // Linking fails mostly on a full disk. LevelDB then frees the tables itself, which is only
    // slower.
    return undefined;
  }
}

/** Removes them one at a time: in parallel they would starve the WAL of pool threads. */
export async function removeLinks(links: string): Promise<void> {
  // If the directory can't be read, the final `rm` reports why, unless it is gone.
  const names = await readdir(links).catch(() => []);
  for (const name of names) await rm(join(links, name), { force: true });
  await rm(links, { recursive: true, force: true });
}

/**
 * Lists the link directories other than `own`, such as those of a process that was killed. Remove
 * them only after LevelDB has opened the store, which proves that no other process uses it.
 */
export async function oldLinks(directory: string, own: string | undefined): Promise<string[]> {
  const names = (await readdir(directory)).filter((name) => name.startsWith(LINKS));
  return names.map((name) => join(directory, name)).filter((path) => path !== own);
}

/**
 * Tables that were not verified by a run that ended early or found corruption. If LevelDB has
 * replaced one, nothing else would reveal that its successor lacks a key. A live one may be what
 * made LevelDB abort, which it would do again in the compaction that each open begins.
 */
export async function* leftUnchecked(
  directory: string,
): AsyncGenerator<{ readonly links: string; readonly numbers: readonly number[] }> {
  for (const name of await readdir(directory)) {
    if (!name.startsWith(LINKS_TO_CHECK)) continue;
    const links = join(directory, name);
    yield { links, numbers: (await namesIn(links)).map(fileNumber) };
  }
}

/**
 * When LevelDB has closed the store: removes the links to live tables, which the next start checks
 * anyway, and leaves the others for `leftUnchecked`.
 */
export async function releaseLinks(directory: string, links: string): Promise<void> {
  const names = await namesIn(links);
  const live = names.length === 0 ? undefined : await readLiveFiles(directory);
  const released = names.filter((name) => live?.tables.has(fileNumber(name)));
  if (released.length === names.length) await removeLinks(links);
  else for (const name of released) await rm(join(links, name), { force: true });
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

/** Error codes for: no hard links at all, none across directories, or too many for one file. */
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
