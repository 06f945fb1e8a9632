// Whose data directory this is. member/snap/db decides: etcd's database, or Kvorum's note.
//
//   snap/db    engine.json   switching
//   database   no            any         etcd's
//   database   yes           yes         etcd's; an adoption or the way back was interrupted
//   database   yes           no          refused: somebody copied etcd's files back
//   note       yes           any         Kvorum's

import { join } from "node:path";
import { type FileSystem, removeIfPresent, systemCode } from "@kvorum/base";
import type { DataDirPaths } from "./data-dir-paths.ts";
import { memberPath, SNAP_FILES } from "./data-dir-paths.ts";
import { fromSystemError, StorageError } from "./storage-error.ts";

/**
 * Where etcd keeps its bbolt file, a Kvorum member has a link to a directory with this text. etcd
 * can't open that, and exits before it touches anything. Without it, etcd would create a database
 * of its own and replay the log into it. A job that copies the file fails, too. Unlike a directory,
 * a link and a database can replace each other in one rename.
 *
 * Kvorum 0.3.0 has the text itself at snap/db, as does a file system without links.
 */
const KEEP_OUT = `This is the data directory of a Kvorum member: there is no etcd database in it.
To give etcd the same member, stop it, and run
kvorumutl convert --data-dir DIR --backend etcd.
To found a new cluster instead, save a snapshot from the running member
(kvorumctl snapshot save FILE) or from the stopped one (kvorumutl snapshot
save FILE --data-dir DIR), restore it into a new directory
(etcdutl snapshot restore FILE --data-dir DIR), and start etcd there.
Leave member/snap/db as it is: it keeps etcd from starting on this directory.
`;
/** Identifies the file, even if a later release words the rest differently. */
const FIRST_WORDS = "This is the data directory of a Kvorum member";
/** A bbolt file has four pages at least, so a larger file need not be read. */
const TEXT_BYTES_MAX = 4096;

const NOTE_NAME = "README";

/** How file systems without links refuse one. Source: link(2), symlink(2). */
export const NO_LINK_CODES = ["EPERM", "ENOTSUP", "ENOSYS", "EXDEV", "EMLINK"];

/** The target of Kvorum's link at snap/db. */
export function noteDirectoryPath({ snapDirectory }: DataDirPaths): string {
  return join(snapDirectory, SNAP_FILES.note);
}

/** Where etcd keeps its bbolt file. */
export function etcdDatabasePath({ snapDirectory }: DataDirPaths): string {
  return join(snapDirectory, SNAP_FILES.etcdDatabase);
}

/** @throws StorageError "IO" */
export async function hasEtcdDatabase(fs: FileSystem, paths: DataDirPaths): Promise<boolean> {
  const database = etcdDatabasePath(paths);
  try {
    const found = await fs.stat(database);
    return found !== undefined && !found.isDirectory && !(await isKeepOut(fs, database));
  } catch (cause) {
    throw fromSystemError(cause, "read the data directory", paths.path);
  }
}

/** @throws StorageError "FOREIGN_DATA" for the directory of an etcd member */
export async function refuseForeignData(
  fs: FileSystem,
  paths: DataDirPaths,
  engine: string,
): Promise<void> {
  if (!(await hasEtcdDatabase(fs, paths))) return;
  await refuseCopiedBack(fs, paths);
  const database = etcdDatabasePath(paths);
  const message =
    `${paths.path} is the data directory of an etcd member (${database} is a bbolt file). ` +
    "To take it over as the same member, stop etcd and start Kvorum with --adopt-etcd-data " +
    "(docs/migration.md); in a configuration file, write adopt-etcd-data: true. " +
    `Or ${bySnapshot(engine)}. Nothing was changed.`;
  throw new StorageError("FOREIGN_DATA", message, { path: database });
}

/** The remedy that works for any etcd. */
export function bySnapshot(engine: string): string {
  return (
    "save a snapshot from the running etcd (etcdctl snapshot save FILE), restore it into a new " +
    `directory (kvorumutl snapshot restore FILE --backend ${engine} --data-dir DIR), and start there`
  );
}

/**
 * For a directory with etcd's database. Either store may have writes that the other lacks, and the
 * WAL may be a mix of both, so only the operator can choose.
 * @throws StorageError "FOREIGN_DATA" if Kvorum has also run here
 */
export async function refuseCopiedBack(fs: FileSystem, paths: DataDirPaths): Promise<void> {
  if ((await fs.stat(paths.engineFile)) === undefined) return;
  if ((await fs.stat(memberPath(paths, "switching"))) !== undefined) return;
  const database = etcdDatabasePath(paths);
  const message =
    `${paths.path} has a store of Kvorum and a database of etcd (${database}): etcd's files were ` +
    "copied back, and may lack writes that Kvorum has acknowledged. Replace this member if its " +
    `cluster has a quorum. To continue with etcd's files, remove ${paths.engineFile}; adoption then ` +
    "deletes Kvorum's store. To save that store first, copy the directory, remove member/snap/db " +
    "from the copy, and run kvorumutl snapshot save FILE --data-dir COPY --accept-wal-loss. " +
    "Nothing was changed.";
  throw new StorageError("FOREIGN_DATA", message, { path: database });
}

/**
 * Users of etcd restore from the `member/snap/db` of a data directory.
 * @throws StorageError "INVALID" when `file` is that of Kvorum, a directory, or packed
 */
export async function refuseAsSnapshot(fs: FileSystem, file: string): Promise<void> {
  const found = await fs.stat(file);
  const isDirectory = found?.isDirectory === true;
  if (found && !isDirectory && !found.isSpecial) await refusePacked(fs, file);
  if (!isDirectory && !(await isKeepOut(fs, file))) return;
  const message =
    `${file} is ${isDirectory ? "a directory" : "a note of Kvorum's"}, not a snapshot. To make ` +
    "one of a stopped member of Kvorum, run kvorumutl snapshot save FILE --data-dir DIR";
  throw new StorageError("INVALID", message, { path: file });
}

/** How packed files begin, and what unpacks them. A bbolt file begins with zeros. */
const PACKED = [
  { format: "gzip", offset: 0, magic: "1f8b", command: "gunzip" },
  { format: "zip", offset: 0, magic: "504b0304", command: "unzip" },
  { format: "zstd", offset: 0, magic: "28b52ffd", command: "unzstd" },
  { format: "xz", offset: 0, magic: "fd377a585a00", command: "unxz" },
  { format: "bzip2", offset: 0, magic: "425a68", command: "bunzip2" },
  { format: "tar", offset: 257, magic: "7573746172", command: "tar -xf" },
] as const;

async function refusePacked(fs: FileSystem, path: string): Promise<void> {
  const head = Buffer.alloc(512);
  const file = await fs.open(path, "read");
  await file.read(head, 0).finally(() => file.close());
  const packed = PACKED.find(({ offset, magic }) => head.toString("hex", offset).startsWith(magic));
  if (packed === undefined) return;
  const message = `${path} is a ${packed.format} file: unpack the snapshot first, with ${packed.command}`;
  throw new StorageError("INVALID", message, { path });
}

async function isKeepOut(fs: FileSystem, path: string): Promise<boolean> {
  const found = await fs.stat(path);
  if (
    found === undefined ||
    found.isSpecial ||
    found.isDirectory ||
    found.sizeBytes > TEXT_BYTES_MAX
  )
    return false;
  return (await fs.readFile(path)).toString("utf8").startsWith(FIRST_WORDS);
}

/**
 * Makes etcd refuse a directory that is Kvorum's, and ends an interrupted switch. The caller syncs
 * the member's directory before it writes any data.
 */
export async function keepEtcdOut(fs: FileSystem, paths: DataDirPaths): Promise<void> {
  const database = etcdDatabasePath(paths);
  if (await isCopiedNote(fs, database)) await fs.remove(database, { recursive: true });
  if ((await fs.stat(database)) === undefined) await writeKeepOut(fs, paths);
  else if (await isKeepOut(fs, database)) await linkToNote(fs, paths);
  await fs.syncDirectory(paths.snapDirectory);
  const mark = memberPath(paths, "switching");
  await removeIfPresent(fs, mark);
}

/** Replaces snap/db in one step: half a text would be taken for etcd's. The caller syncs. */
export async function writeKeepOut(fs: FileSystem, paths: DataDirPaths): Promise<void> {
  if (await linkToNote(fs, paths)) return;
  // Its name is that of the files which a start removes.
  const temporary = join(paths.snapDirectory, "tmp-db");
  await fs.writeFile(temporary, Buffer.from(KEEP_OUT));
  await fs.rename(temporary, etcdDatabasePath(paths));
}

/** @returns false if the file system has no links, or no space; the next start tries again */
async function linkToNote(fs: FileSystem, paths: DataDirPaths): Promise<boolean> {
  if (fs.symlink === undefined) return false;
  const directory = noteDirectoryPath(paths);
  const temporary = join(paths.snapDirectory, "tmp-link");
  try {
    await fs.makeDirectory(directory);
    // Some tools copy no empty directory, and etcd would create its database at a dangling link.
    await fs.writeFile(join(directory, NOTE_NAME), Buffer.from(KEEP_OUT));
    await fs.syncDirectory(directory);
    if (await fs.isElsewhere?.(temporary)) await fs.remove(temporary);
    await fs.symlink(SNAP_FILES.note, temporary);
  } catch (error) {
    if ([...NO_LINK_CODES, "ENOSPC", "EDQUOT"].includes(systemCode(error) ?? "")) return false;
    throw error;
  }
  await fs.syncDirectory(paths.snapDirectory);
  await fs.rename(temporary, etcdDatabasePath(paths));
  return true;
}

/** A copy that follows links has a real directory, onto which the way back could not rename. */
async function isCopiedNote(fs: FileSystem, path: string): Promise<boolean> {
  if (!(await fs.stat(path))?.isDirectory || (await fs.isElsewhere?.(path))) return false;
  return (await fs.list(path)).every((name) => name === NOTE_NAME);
}
