// member/corrupt-TIME: a store that a repair has replaced, kept as evidence.

import { join } from "node:path";
import type { FileSystem } from "@kvorum/base";
import { type DataDirPaths, MEMBER_FILES, pathWithin } from "../data-dir-paths.ts";
import type { CorruptionNote } from "./corruption-note.ts";

type Place = { readonly fs: FileSystem; readonly dataDir: DataDirPaths };

/** Where the store that a note is about will be kept. */
export function oldStorePath(
  { memberDirectory }: Pick<DataDirPaths, "memberDirectory">,
  { timeMs }: Pick<CorruptionNote, "timeMs">,
): string {
  return join(
    memberDirectory,
    MEMBER_FILES.oldStore + new Date(timeMs).toISOString().replace(/[-:]/g, ""),
  );
}

/** The paths of those that are kept. */
export async function listOldStores({ fs, dataDir }: Place): Promise<string[]> {
  const { memberDirectory } = dataDir;
  if ((await fs.stat(memberDirectory)) === undefined) return [];
  const names = (await fs.list(memberDirectory)).filter((name) =>
    name.startsWith(MEMBER_FILES.oldStore),
  );
  return names.map((name) => join(memberDirectory, name));
}

/**
 * Moves the member's store, which must be closed, to `path`, unless that was done before. A link, a
 * mount, or a directory that holds the WAL stays where it is.
 * @returns where the store is now; undefined if there was none
 */
export async function keepOldStore(
  { fs, dataDir }: Place,
  { path, reason }: Readonly<Record<"path" | "reason", string>>,
): Promise<string | undefined> {
  const { engineDirectory: directory, walDirectory, memberDirectory } = dataDir;
  if ((await fs.stat(path)) === undefined) {
    if ((await fs.stat(directory)) === undefined) return undefined;
    const holdsWal = pathWithin({ directory, path: walDirectory }) !== undefined;
    if (holdsWal || (await fs.isElsewhere?.(directory))) return directory;
    await fs.rename(directory, path);
    await fs.syncDirectory(memberDirectory);
  }
  await fs.writeFile(join(path, "error.txt"), Buffer.from(`${reason}\n`));
  return path;
}
