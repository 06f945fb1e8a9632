// Moves the data of a member whose place another has taken into member/replaced-TIME, which then is
// a complete data directory. Nothing is deleted.
//
//   the running member writes member/replacing --> the next start moves the files, and removes that
//
// Files are moved one by one, because `member` and the WAL's directory may be mount points.
import { join, sep } from "node:path";
import { type FileSystem, replaceFile, syncNames, utf8 } from "@kvorum/base";
import {
  type DataDirPaths,
  dataDirPaths,
  isWalApart,
  MEMBER_FILES,
  memberPath,
  pathWithin,
} from "./data-dir-paths.ts";
import { LOST_AND_FOUND } from "./stores/unnamed-stores.ts";

/** Makes the next start move the data aside. @returns the directory that will have them */
export async function markToSetAside(
  fs: FileSystem,
  dataDir: DataDirPaths,
  wallMs: number,
): Promise<string> {
  const name = MEMBER_FILES.replaced + new Date(wallMs).toISOString().replace(/[-:]/g, "");
  const mark = memberPath(dataDir, "replacing");
  await replaceFile(fs, mark, utf8(name));
  await fs.syncDirectory(dataDir.memberDirectory);
  return join(dataDir.memberDirectory, name);
}

/**
 * Moves the data aside if they are marked for that. It can be repeated after a crash. A WAL that is
 * not in the member's directory goes into a directory of the same name within its own.
 * @param lockWal is called before the WAL is touched; the member's directory must be locked
 */
export async function setAsideIfMarked(
  fs: FileSystem,
  dataDir: DataDirPaths,
  lockWal: () => Promise<{ release(): Promise<void> }>,
): Promise<void> {
  const { memberDirectory, walDirectory } = dataDir;
  const mark = memberPath(dataDir, "replacing");
  if ((await fs.stat(mark)) === undefined) return;
  const name = String(await fs.readFile(mark));
  const aside = dataDirPaths(join(memberDirectory, name));
  const isWalOwn = !isWalApart(dataDir) && !(await fs.isElsewhere?.(walDirectory));
  const lock = await lockWal();
  const to = isWalOwn ? aside.walDirectory : join(walDirectory, name);
  await moveFiles(fs, { from: walDirectory, to }).finally(() => lock.release());
  const except = pathWithin({ directory: memberDirectory, path: walDirectory })?.split(sep)[0];
  await moveFiles(fs, { from: memberDirectory, to: aside.memberDirectory, except });
  await fs.remove(mark);
  await fs.syncDirectory(memberDirectory);
}

async function moveFiles(
  fs: FileSystem,
  { from, to, except }: { from: string; to: string; except?: string | undefined },
): Promise<void> {
  const staying = [MEMBER_FILES.lock, MEMBER_FILES.replacing, LOST_AND_FOUND, except];
  await fs.makeDirectory(to);
  await syncNames(fs, to);
  for (const name of await fs.list(from)) {
    if (staying.includes(name) || name.startsWith(MEMBER_FILES.replaced)) continue;
    await fs.rename(join(from, name), join(to, name));
  }
  await fs.syncDirectory(to);
  await fs.syncDirectory(from);
}
