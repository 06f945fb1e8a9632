// Engine directories that engine.json does not name. Most are leftovers of a leader's snapshot. But
// people rewrite engine.json and move stores, so such a directory may be a member's only data.
import { basename, join, sep } from "node:path";
import type { FileSystem } from "@kvorum/base";
import { type DataDirPaths, pathWithin } from "../data-dir-paths.ts";
import { StorageError } from "../storage-error.ts";
import { readCorruptionNote } from "./corruption-note.ts";
import { readReceivedMarks } from "./received-marks.ts";

/**
 * The names that a member gives; an index is below 2^53. Others, such as "db-backup" or one with a time
 * in nanoseconds, are somebody's copies.
 */
const STORE = /^db(-00[0-9a-f]{14,})?$/;
const CHECKPOINT = /^checkpoint-(db(?:-00[0-9a-f]{14,})?)\./;

/** What a new file system holds. */
export const LOST_AND_FOUND = "lost+found";

/** The names of an engine's files; none where its directory is missing. */
export async function filesOfStore(fs: FileSystem, directory: string): Promise<string[]> {
  if ((await fs.stat(directory))?.isDirectory !== true) return [];
  return (await fs.list(directory)).filter((name) => name !== LOST_AND_FOUND);
}

/** Maps the name of each store that is not empty to the names of its files. */
export async function storesWithFiles(fs: FileSystem, { memberDirectory }: DataDirPaths) {
  const stores = new Map<string, string[]>();
  for (const name of (await fs.list(memberDirectory)).filter((each) => STORE.test(each))) {
    const files = await filesOfStore(fs, join(memberDirectory, name));
    if (files.length > 0) stores.set(name, files);
  }
  return stores;
}

/**
 * For a member whose `engineDirectory` has no data.
 * @throws StorageError "CORRUPT" when another directory has some
 */
export async function refuseUnnamedStore(fs: FileSystem, paths: DataDirPaths): Promise<void> {
  const { engineDirectory, engineFile } = paths;
  // A repair has begun, and the other directory is the store that it was building.
  if ((await readCorruptionNote({ fs, dataDir: paths })) !== undefined) return;
  for (const name of (await storesWithFiles(fs, paths)).keys()) {
    if (name === basename(engineDirectory)) continue;
    const message =
      `${engineDirectory} has no data, but ${name} exists beside it. If ${engineFile} was written ` +
      `again, give it "directory":"${name}". If the disk of the data is not mounted, mount it. If ` +
      `${name} is of no use, remove it.`;
    throw new StorageError("CORRUPT", message, { path: engineFile });
  }
}

/**
 * What was left behind when the process ended while a snapshot of the leader arrived or was being taken
 * over: the paths of directories and checkpoints. One that has arrived as a whole may still be needed.
 * @param used the directories of engines that are no leftovers
 */
export async function findLeftovers(
  place: { readonly fs: FileSystem; readonly dataDir: DataDirPaths },
  used: readonly string[],
): Promise<string[]> {
  const { memberDirectory } = place.dataDir;
  const received = await readReceivedMarks(place);
  const kept = [...used.map((path) => basename(path)), ...received.map(({ name }) => name)];
  for (const path of [...used, place.dataDir.walDirectory]) {
    const holder = await holderOf(place, path);
    if (holder !== undefined) kept.push(holder);
  }
  const isLeftover = (name: string): boolean => {
    const store = STORE.test(name) ? name : CHECKPOINT.exec(name)?.[1];
    return store !== undefined && !kept.includes(store);
  };
  const names = await place.fs.list(memberDirectory);
  return names.filter(isLeftover).map((name) => join(memberDirectory, name));
}

/** The name in the member's directory under which `path` really stands, whatever links lead there. */
async function holderOf(
  { fs, dataDir }: { readonly fs: FileSystem; readonly dataDir: DataDirPaths },
  path: string,
): Promise<string | undefined> {
  if (fs.realPath === undefined || (await fs.stat(path)) === undefined) return undefined;
  const directory = await fs.realPath(dataDir.memberDirectory);
  return pathWithin({ directory, path: await fs.realPath(path) })?.split(sep)[0];
}
