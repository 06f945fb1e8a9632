import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { removeInSteps } from "@kvorum/base";
import { nodeClock, nodeFileSystem, rm, stat } from "@kvorum/base/node";
import { BackendError } from "../../port/port.ts";
import { missingFile } from "../../shared/errors/missing-file.ts";
import { filesOf, isFull } from "../../shared/os/directory.ts";
import { LMDB_NEW_FILES_BYTES } from "./limits.ts";

/**
 * The data are in `data.<n>.mdb`, and LMDB's lock in `data.<n>.mdb-lock`. A defragmentation writes
 * `copy.mdb` and, when that is complete and synced, renames it to the next number. So the highest
 * number is the store, and lower ones are leftovers of an interrupted switch.
 */
const NAME = /^data\.(\d{6})\.mdb$/;

/** The copy under construction; removed at open. */
export function copyFile(directory: string): string {
  return join(directory, "copy.mdb");
}

export function dataFile(directory: string, number: number): string {
  return join(directory, `data.${String(number).padStart(6, "0")}.mdb`);
}

/** The number of a data file, from its path. */
export function numberOf(file: string): number {
  return Number(NAME.exec(basename(file))?.[1] ?? 0);
}

/**
 * The file to open, after removing a copy; number 1 for a new store.
 * @throws BackendError "CORRUPT" when it is empty beside an older one
 */
export async function currentDataFile(directory: string): Promise<string> {
  await removeData(copyFile(directory));
  const files = await dataFiles(directory);
  const current = files.pop() ?? dataFile(directory, 1);
  if (files.length > 0 && (await stat(current)).size === 0) throw missingFile(current);
  return current;
}

/** As `currentDataFile`, but changes nothing. @throws BackendError "CORRUPT" if there is none */
export async function newestDataFile(directory: string): Promise<string> {
  const file = (await dataFiles(directory)).at(-1);
  if (file === undefined) throw missingFile(dataFile(directory, 1));
  return file;
}

/**
 * Removes all data files but the current one. Call it once that was checked: it may be half a copy.
 */
export async function removeOlderData(directory: string): Promise<void> {
  for (const older of (await dataFiles(directory)).slice(0, -1)) await removeData(older);
}

async function dataFiles(directory: string): Promise<string[]> {
  return (await filesOf(directory, [".mdb"])).filter((file) => NAME.test(basename(file)));
}

/**
 * A store without a lock may be a new one, of which a full disk would leave half.
 * @throws BackendError "NO_SPACE"
 */
export async function requireSpaceForLock(file: string): Promise<void> {
  if (existsSync(`${file}-lock`) || !(await isFull(dirname(file), LMDB_NEW_FILES_BYTES))) return;
  throw new BackendError("NO_SPACE", `${file}: no space is left; free some and start again`);
}

/** Removes a data file and its lock. */
export async function removeData(file: string): Promise<void> {
  await rm(file, { force: true });
  await rm(`${file}-lock`, { force: true });
}

/**
 * Like `removeData`, but paced for a store under load. The file must no longer be open.
 * @param skipsPauses see `removeInSteps`
 */
export async function removeDataInSteps(file: string, skipsPauses: () => boolean): Promise<void> {
  await rm(`${file}-lock`, { force: true });
  const place = { fs: nodeFileSystem, directory: dirname(file), name: basename(file) };
  await removeInSteps({ ...place, clock: nodeClock, skipsPauses });
}
