// Keeps etcd's database when adoption puts its note at snap/db. It is always reached as
// member/etcd-backup.db, which is a symbolic link if the file can't have that name:
//
//   snap/db is                the file stays as
//   a file                    member/etcd-backup.db
//   a file on another mount   member/snap/etcd-backup.db
//   a symbolic link           that link's target

import { basename, join, relative } from "node:path";
import { type FileSystem, systemCode } from "@kvorum/base";
import { type DataDirPaths, memberPath, pathWithin } from "../../data-dir/data-dir-paths.ts";
import { etcdDatabasePath, NO_LINK_CODES } from "../../data-dir/foreign-data.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { findLeftovers } from "../../data-dir/stores/unnamed-stores.ts";

/** @returns the path that holds the kept database's bytes; undefined if there is none */
export async function findKeptDatabase(
  fs: FileSystem,
  dataDir: DataDirPaths,
): Promise<string | undefined> {
  const kept = memberPath(dataDir, "keptDatabase");
  if ((await fs.stat(kept)) === undefined) return undefined;
  return (await fs.isElsewhere?.(kept)) ? fs.realPath?.(kept) : kept;
}

/** @throws StorageError "INVALID" if snap/db links to a place that Kvorum would remove as its own */
export async function refuseUnkeepable(fs: FileSystem, dataDir: DataDirPaths): Promise<void> {
  const target = await linkTargetOf(fs, dataDir);
  if (target === undefined) return;
  const member = await fs.realPath!(dataDir.memberDirectory);
  const snap = await fs.realPath!(dataDir.snapDirectory);
  const temporary = (await fs.list(snap)).filter((name) => name.startsWith("tmp"));
  const stores = [
    memberPath(dataDir, "keptDatabase"),
    ...(await findLeftovers({ fs, dataDir }, [])),
  ];
  const removed = [
    ...stores.map((path) => join(member, basename(path))),
    ...temporary.map((name) => join(snap, name)),
  ];
  if (removed.every((directory) => pathWithin({ directory, path: target }) === undefined)) return;
  const path = etcdDatabasePath(dataDir);
  const message = `${path} is a link to ${target}, a name that Kvorum uses itself. Replace the link by that file`;
  throw new StorageError("INVALID", message, { path });
}

/** @returns the path that holds the database's bytes */
export async function keepDatabase(fs: FileSystem, dataDir: DataDirPaths): Promise<string> {
  const kept = memberPath(dataDir, "keptDatabase");
  await removeName(fs, kept);
  const path = (await linkTargetOf(fs, dataDir)) ?? (await keepFile(fs, dataDir));
  if (path !== kept) await linkToKept(fs, dataDir, path);
  await fs.syncDirectory(dataDir.memberDirectory);
  return path;
}

async function linkTargetOf(fs: FileSystem, dataDir: DataDirPaths): Promise<string | undefined> {
  const database = etcdDatabasePath(dataDir);
  return (await fs.isElsewhere?.(database)) ? fs.realPath?.(database) : undefined;
}

/** Only trying tells: a bind mount has its parent's device, and still no link leaves it. */
async function keepFile(fs: FileSystem, dataDir: DataDirPaths): Promise<string> {
  const [database, kept] = [etcdDatabasePath(dataDir), memberPath(dataDir, "keptDatabase")];
  try {
    await linkOrRename(fs, { from: database, to: kept });
    return kept;
  } catch (error) {
    if (systemCode(error) !== "EXDEV") throw error;
  }
  const beside = join(dataDir.snapDirectory, basename(kept));
  await removeName(fs, beside);
  await linkOrRename(fs, { from: database, to: beside });
  await fs.syncDirectory(dataDir.snapDirectory);
  return beside;
}

/**
 * Prefers a link, since etcd would create an empty database if snap/db were missing. Without links
 * it is missing for a moment, and Kvorum owns the directory from then on.
 */
async function linkOrRename(
  fs: FileSystem,
  { from, to }: Readonly<Record<"from" | "to", string>>,
): Promise<void> {
  try {
    await (fs.link ? fs.link(from, to) : fs.rename(from, to));
  } catch (error) {
    if (!NO_LINK_CODES.includes(systemCode(error) ?? "")) throw error;
    await fs.rename(from, to);
  }
}

/** A link within the data directory is relative, so that the directory can be moved. */
async function linkToKept(fs: FileSystem, dataDir: DataDirPaths, path: string): Promise<void> {
  if (fs.realPath === undefined || fs.symlink === undefined) return;
  const real = await fs.realPath(path);
  const isInside = pathWithin({ directory: await fs.realPath(dataDir.path), path: real });
  const target = isInside ? relative(await fs.realPath(dataDir.memberDirectory), real) : real;
  await fs.symlink(target, memberPath(dataDir, "keptDatabase")).catch((error: unknown) => {
    // The link is a convenience: the adoption logs the file's own path.
    if (!NO_LINK_CODES.includes(systemCode(error) ?? "")) throw error;
  });
}

/** Also removes a link whose target is gone. */
async function removeName(fs: FileSystem, path: string): Promise<void> {
  if ((await fs.stat(path)) !== undefined || (await fs.isElsewhere?.(path))) await fs.remove(path);
}
